// `skep compose exec` and `run`
import { splitCommand } from "../../../base/index.js";
import type { Service, ServiceSpec } from "../../../docker/index.js";
import { sidecarLabel } from "../../../model/index.js";
import type { Client } from "../../client.js";
import { CliError, isNotFound, needsNewerManagers } from "../../errors.js";
import { commandBody, execIn } from "../service/exec.js";
import { RunSession } from "../service/run-session.js";
import { resourceChanges } from "../stack/resources.js";
import type { ServiceChange } from "../stack/service-change.js";
import { wholeSpecPrefix, withContainer, withPayloadIds } from "../stack/specs.js";
import { deployProject } from "./deploy.js";
import type { ComposeCall, execFlags, runFlags } from "./flags.js";
import { defaultsForPart, findProject, keyOf, listMembers, ownerKeyOf, readProject } from "./project.js";

export async function exec(call: ComposeCall<typeof execFlags>): Promise<number> {
  const [key = "", ...words] = call.args;
  const body = await bodyOf(call, words);
  const { ID } = await findService((await findProject(call)).name, key, call.client);
  return execIn(call.flags.index ? `${ID}.${call.flags.index}` : ID, body, call).catch((error: unknown) => {
    throw isNotFound(error) ? notRunning(key, call.flags.index) : error;
  });
}

export async function findService(project: string, key: string, client: Client): Promise<Service> {
  const service = (await listMembers(project, client)).find(({ Spec }) => keyOf(Spec) === key);
  if (service === undefined) throw notRunning(key);
  return service;
}

export function notRunning(key: string, index?: number): CliError {
  return new CliError(`service "${key}" is not running${index ? ` container #${index}` : ""}`);
}

/** Uses the service as the file describes it now, so a migration can run with the new image before `up`. */
export async function run(call: ComposeCall<typeof runFlags>): Promise<number> {
  const { flags, client, io } = call;
  const [key = "", ...words] = call.args;
  const command = await bodyOf(call, words);
  const entrypoint = flags.entrypoint === undefined ? undefined : splitCommand(flags.entrypoint);
  const replaced = entrypoint?.length === 0 ? { Entrypoint: command.Cmd, Cmd: [] } : { Entrypoint: entrypoint };
  const { name, spec, auth } = await deployDependencies(key, call);
  const { ID } = await client
    .post<{ readonly ID: string }>(`${wholeSpecPrefix}/skep/v1/services/${name}/run-spec`, {
      body: { ...command, ...replaced, ShareData: true, Spec: spec },
      headers: auth === undefined ? {} : { "X-Registry-Auth": auth },
    })
    .catch(needsNewerManagers("compose run"));
  return new RunSession(
    { path: `/skep/v1/runs/${ID}`, hasInput: command.AttachStdin, hasTty: command.Tty },
    { client, io },
  ).run();
}

/** Resolves with the service as `up` would deploy it. */
async function deployDependencies(key: string, call: ComposeCall<typeof runFlags>): Promise<ServiceChange> {
  const { flags, client } = call;
  // Stdout belongs to the command, which may write a dump there.
  const io = { ...call.io, stdout: flags.quiet ? { ...call.io.stderr, write: () => {} } : call.io.stderr };
  if (
    client.address.kind !== "unix" &&
    flags.volume?.some((mount) => /^[./~].*:/.test(mount) && !mount.endsWith(":ro"))
  )
    io.stderr.write(
      "WARNING: files that the command writes to a bind mount stay on its node, and do not reach this machine\n",
    );
  const project = await readProject(call, {
    targets: [key],
    defaults: (name) => defaultsForPart(name, client),
    overrides: new Map(flags.volume ? [[key, { volumes: flags.volume }]] : []),
  });
  let target: ServiceChange | undefined;
  const adjust = (change: ServiceChange): ServiceChange | undefined => {
    if (ownerKeyOf(change.spec, project.services) !== key) return change;
    // A `pre_start` step runs only before the service itself starts.
    if (change.precedes) return undefined;
    target = change;
    return {
      ...change,
      isIdle: true,
      after: [],
      ...(change.present ? { action: "keep" } : { spec: withoutTasks(change.spec) }),
    };
  };
  const done = await deployProject(project, { ...call, args: [key], io }, adjust);
  if (!done || !target) throw new CliError(`no such service: ${key}`);
  const { resources } = done.changes;
  const { ids } = resources.payloads.length > 0 ? await resourceChanges(done.stack, { client, io }) : resources;
  return { ...target, spec: withPayloadIds(target.spec, ids) };
}

/** A one-off task belongs to a service. Before the first `up`, that service has no replicas and gets no traffic. */
function withoutTasks(spec: ServiceSpec): ServiceSpec {
  const labels = Object.entries(spec.Labels ?? {}).filter(
    ([name]) => !/^skep\.(cron|autoscale|http|client-address)/.test(name),
  );
  // A sidecar would get a task for each task of its owner.
  const { [sidecarLabel.name]: _, ...containerLabels } = spec.TaskTemplate.ContainerSpec?.Labels ?? {};
  return {
    ...withContainer(spec, { Labels: containerLabels }),
    Labels: Object.fromEntries(labels),
    Mode: { Replicated: { Replicas: 0 } },
    EndpointSpec: { ...spec.EndpointSpec, Ports: [] },
  };
}

function bodyOf({ flags, io }: ComposeCall<Omit<typeof execFlags, "index">>, words: readonly string[]) {
  const own = { "env-file": flags["env-from-file"] ?? [], "no-tty": flags["no-tty"] ?? flags["no-TTY"] ?? false };
  // In Compose, -t only restates the default, so scripts pass it without a terminal.
  const tty = flags.tty !== false && io.stdin.isTerminal && io.stdout.isTerminal;
  return commandBody({ ...flags, ...own, tty }, words.length === 0 || words[0] === "--" ? words : ["--", ...words], io);
}
