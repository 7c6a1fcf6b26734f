// `skep compose run`
import { splitCommand } from "../../../base/index.js";
import { type ServiceSpec, withContainer } from "../../../docker/index.js";
import { sidecarLabel } from "../../../model/index.js";
import { CliError, needsNewerManagers } from "../../errors.js";
import { RunSession } from "../service/run-session.js";
import { resourceChanges } from "../stack/resources.js";
import type { ServiceChange } from "../stack/service-change.js";
import { wholeSpecPrefix, withPayloadIds } from "../stack/specs.js";
import { deployProject } from "./deploy.js";
import { bodyOf } from "./exec.js";
import type { ComposeCall, runFlags } from "./flags.js";
import { defaultsForPart, ownerKeyOf, readProject } from "./project.js";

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
