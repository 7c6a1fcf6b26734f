// Reads the values of Docker's secrets, which its API does not show. A short-lived task gets them, and one exec returns
// them. The values are only in memory: in the task's tmpfs, and in this process.
//
// The task has an empty image, so no registry is needed. It runs the host's own `sleep` and `cat`. One templated config
// joins all values, because Docker gives it the source of a templated secret, while a mounted file is already expanded.

import { mapAtMost, readAll, singleChunk } from "../../base/index.ts";
import { type Client, filtersParam, segment, unlessNotFound } from "../../cli/client.ts";
import { logFrames } from "../../cli/commands/service/log-frames.ts";
import { CliError, DaemonError, ignoreCliError } from "../../cli/errors.ts";
import type { Io } from "../../cli/io.ts";
import type { Payload, ServiceSpec, Task } from "../../docker/index.ts";
import type { MigrationHost, MigrationHosts } from "./hosts.ts";
import type { MigrationPlan, PlannedNode } from "./plan.ts";
import { shown } from "./plan-text.ts";
import { pollUntil } from "./poll.ts";
import {
  type Needs,
  needsIn,
  needsOf,
  readerConfig,
  readerLabel,
  readerSpec,
  splitValues,
  valuesPath,
} from "./reader-spec.ts";

/** Docker allows 500 KB for each, so one task holds at most 100 MB. */
const secretsPerTask = 200;
const valuesBytesMax = 128 * 1024 * 1024;
/** The startup timeout of the task that reads Docker's secrets. */
const startMaxMs = 120_000;
const pollMs = 100;
/** How often a task is started again, because a template needs one more name. */
const triesMax = 100;
/** The programs and their libraries. /usr itself stays free for the files that templates need. */
const hostDirectories = [
  "/bin",
  "/lib",
  "/lib64",
  "/usr/bin",
  "/usr/lib",
  "/usr/lib64",
  "/nix/store",
  "/run/current-system/sw/bin",
];

interface Reader {
  readonly docker: Client;
  readonly node: PlannedNode;
  readonly host: MigrationHost;
  readonly image: string;
  readonly directories: readonly string[];
  readonly io: Io;
}

/** Calls `use` with each secret and its value, after Docker has confirmed the value. */
export async function readSecrets(
  secrets: readonly Payload[],
  plan: MigrationPlan,
  hosts: MigrationHosts,
  io: Io,
  use: (secret: Payload, value: Buffer) => Promise<void>,
): Promise<void> {
  await removeReader(hosts);
  if (secrets.length === 0) return;
  const docker = hosts.first.engine;
  const node = plan.nodes.find(({ availability, isReady }) => isReady && availability === "active");
  if (node === undefined) throw new CliError("no node of the Docker swarm is active, so its secrets cannot be read");
  const host = await hosts.of(node);
  await removeImages(host.engine);
  const reader = {
    docker,
    node,
    host,
    io,
    directories: await directoriesOf(host),
    image: await importImage(host.engine),
  };
  try {
    for (let at = 0; at < secrets.length; at += secretsPerTask) {
      const batch = secrets.slice(at, at + secretsPerTask);
      const values = await readBatch(batch, needsOf(batch, plan.services), reader);
      await mapAtMost([...batch.entries()], 8, async ([index, secret]) => {
        const value = values[index] ?? Buffer.alloc(0);
        await verify(secret, value, docker);
        await use(secret, value);
      });
    }
  } finally {
    await removeImages(host.engine).catch(ignoreCliError);
  }
}

/** Removes the service and the config of a reader, also those of a command that was killed. */
export async function removeReader({ first }: MigrationHosts): Promise<void> {
  await removeObjects(first.engine);
}

const byLabel = { filters: filtersParam({ label: [readerLabel] }) };

async function removeObjects(docker: Client): Promise<void> {
  for (const kind of ["services", "configs"]) {
    for (const { ID } of (await docker.get<readonly { ID: string }[] | null>(`/${kind}`, { query: byLabel })) ?? [])
      await unlessNotFound(docker.delete(`/${kind}/${segment(ID)}`));
  }
}

/** The containers go first. Docker would remove them only after a while, and they hold the values until then. */
async function removeImages(engine: Client): Promise<void> {
  await removeContainers(engine);
  for (const { Id } of await engine.get<readonly { Id: string }[]>("/images/json", {
    query: { ...byLabel, all: true },
  }))
    await unlessNotFound(engine.delete(`/images/${Id}`, { query: { force: true } }));
}

async function removeContainers(engine: Client): Promise<void> {
  for (const { Id } of await engine.get<readonly { Id: string }[]>("/containers/json", {
    query: { ...byLabel, all: true },
  })) {
    await engine.delete(`/containers/${Id}`, { query: { force: true } }).catch((error: unknown) => {
      // Docker's agent removes it at the same time.
      if (!(error instanceof DaemonError && [404, 409].includes(error.status))) throw error;
    });
  }
}

async function directoriesOf(host: MigrationHost): Promise<readonly string[]> {
  const { stdout } = await host.run([
    "sh",
    "-c",
    'for f; do [ -d "$f" ] && echo "$f"; done; exit 0',
    "sh",
    ...hostDirectories,
  ]);
  return hostDirectories.filter((directory) => stdout.split("\n").includes(directory));
}

/** 1,024 zeros are an empty tar archive. The task names the image by its id, so the engine pulls nothing. */
async function importImage(engine: Client): Promise<string> {
  const query = { fromSrc: "-", changes: `LABEL ${readerLabel}=true` };
  const headers = { "Content-Type": "application/x-tar" };
  const { body } = await engine.stream(
    "/images/create",
    { query, headers, upload: singleChunk(new Uint8Array(1024)) },
    "POST",
  );
  const answer = (
    await readAll(body, 1024 * 1024, () => new CliError("the Docker Engine's response is too large"))
  ).toString();
  const id = /sha256:[0-9a-f]{64}/.exec(answer)?.[0];
  if (id === undefined) throw new CliError(`cannot create the helper image that reads the secrets: ${shown(answer)}`);
  return id;
}

async function readBatch(secrets: readonly Payload[], first: Needs, reader: Reader): Promise<readonly Buffer[]> {
  const { docker, node, host } = reader;
  let needs = first;
  for (let tries = 1; ; tries++) {
    try {
      const { ID: configId } = await docker.post<{ ID: string }>("/configs/create", { body: readerConfig(secrets) });
      const { Status } = await startTask(readerSpec(secrets, needs, { ...reader, nodeId: node.id, configId }), reader);
      if (Status.State === "running")
        return splitValues(await readFile(Status.ContainerStatus?.ContainerID ?? "", host.engine), secrets.length);
      const more = tries < triesMax ? needsIn(Status.Err ?? "", needs) : undefined;
      if (more === undefined) throw failure(Status.Err || `its task is ${Status.State}`, secrets, node);
      needs = more;
    } finally {
      await removeObjects(docker);
    }
  }
}

/** Resolves when the task runs, or has ended. */
async function startTask(spec: ServiceSpec, { docker, io }: Reader): Promise<Task> {
  const { ID } = await docker.post<{ ID: string }>("/services/create", { body: spec });
  const query = { filters: filtersParam({ service: [ID] }) };
  const hasStarted = ([task]: readonly Task[]): boolean =>
    ["running", "failed", "rejected", "complete", "shutdown"].includes(task?.Status.State ?? "");
  const [task] = await pollUntil(() => docker.get<readonly Task[]>("/tasks", { query }), hasStarted, {
    io,
    timeoutMs: startMaxMs,
    everyMs: pollMs,
  });
  if (task && hasStarted([task])) return task;
  const why = shown(task?.Status.Err || (task?.Status.State ?? "no task"));
  throw new CliError(`Docker did not start the task that reads the secrets within ${startMaxMs / 1000} s: ${why}`);
}

/** The error of a failed reading. The error of a template can quote a part of the secret, so it is not shown. */
function failure(error: string, secrets: readonly Payload[], { hostname }: PlannedNode): CliError {
  const secret = secrets.find(({ ID, Spec }) => Spec.Templating?.Name && error.includes(ID));
  if (secret === undefined)
    return new CliError(`the task that reads the secrets failed on ${shown(hostname)}: ${shown(error)}`);
  return new CliError(
    `Docker cannot expand the templated secret ${shown(secret.Spec.Name ?? "")}, so it cannot be read: ` +
      "remove it in Docker. Before skep move start, you can also create it in Skep yourself",
  );
}

/** An engine logs no output of an exec. `docker cp` does not see the tmpfs. */
async function readFile(container: string, engine: Client): Promise<Buffer> {
  const exec = { Cmd: ["cat", valuesPath], AttachStdout: true };
  const { Id } = await engine.post<{ Id: string }>(`/containers/${segment(container)}/exec`, { body: exec });
  const { body } = await engine.stream(`/exec/${Id}/start`, { body: { Detach: false, Tty: false } }, "POST");
  async function* output(): AsyncGenerator<Uint8Array> {
    for await (const { payload } of logFrames(body)) yield payload;
  }
  return readAll(output(), valuesBytesMax, () => new CliError(`the secrets are longer than ${valuesBytesMax} bytes`));
}

/** Checks a value by an update, which Docker accepts only with the stored data, or with none. */
async function verify({ ID, Spec }: Payload, value: Buffer, docker: Client): Promise<void> {
  const wrong = new CliError(
    `the value that was read for secret ${shown(Spec.Name ?? "")} does not match the one stored in Docker`,
  );
  if (value.length === 0) throw wrong;
  const path = `/secrets/${segment(ID)}`;
  const now = await docker.get<Payload>(path);
  const body = { ...now.Spec, Data: value.toString("base64") };
  await docker.post(`${path}/update`, { query: { version: now.Version.Index }, body }).catch((error: unknown) => {
    throw error instanceof DaemonError && error.status === 400 ? wrong : error;
  });
}
