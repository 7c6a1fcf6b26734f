// `skep compose run` deploys a service's dependencies, and then has the leader start one task of the service with the
// user's command. It stays attached to that task, and exits with its code.

import { splitCommand } from "../../../base/index.ts";
import { parsePorts } from "../../../compose/index.ts";
import { capabilitiesToCreate, type PortConfig, type ServiceSpec, withContainer } from "../../../docker/index.ts";
import { restorePointLabel } from "../../../model/index.ts";
import { serviceOperations } from "../../deploy/decide/operations.ts";
import { wholeSpecPrefix, withPayloadIds } from "../../deploy/decide/specs.ts";
import { withLoan } from "../../deploy/loan.ts";
import { CliError } from "../../errors.ts";
import { warn } from "../../io.ts";
import { RunSession } from "../service/run-session.ts";
import { deployProject } from "./deploy.ts";
import { bodyOf } from "./exec.ts";
import type { ComposeCall, runFlags } from "./flags.ts";
import { withValues } from "./project.ts";

/** Uses the service as the file describes it now, so a migration can run with the new image before `up`. */
export async function run(call: ComposeCall<typeof runFlags>): Promise<number> {
  const { flags } = call;
  const [key = "", ...words] = call.args;
  const command = await bodyOf(call, words);
  const entrypoint = flags.entrypoint === undefined ? undefined : splitCommand(flags.entrypoint);
  // With `--entrypoint ""`, the command itself is the program.
  const replaced = entrypoint?.length === 0 ? { Entrypoint: command.Cmd, Cmd: [] } : { Entrypoint: entrypoint };
  if (flags.publish && flags["service-ports"]) throw new CliError("--service-ports and --publish are incompatible");
  const ports = flags.publish && parsePorts(flags.publish);
  const service = await deployDependencies(key, call);
  if (service === undefined) return 0;
  // A name that has no value in the project either unsets the variable, as in `docker run`.
  const Env = withValues(command.Env, service.project.lookup);
  const unset = Env.filter((entry) => !entry.includes("="));
  warn(
    unset.map(
      (variable) =>
        `-e ${variable} has no value in the shell or .env, so it unsets a value from the service or its image`,
    ),
    call.io,
  );
  const body = { ...command, ...replaced, Env, ShareData: true, ...withFlags(service.spec, ports, call) };
  // The leader borrows the user's registry logins while the task pulls its image.
  return withLoan(service.loan, call, (lending) => runTask(service, body, lending));
}

async function runTask(
  { name, auth }: { readonly name: string | undefined; readonly auth: string | undefined },
  body: Awaited<ReturnType<typeof bodyOf>> & ReturnType<typeof withFlags>,
  { flags, client, io }: ComposeCall<typeof runFlags>,
): Promise<number> {
  const { Container } = body;
  const { ID, Name } = await client.post<{ readonly ID: string; readonly Name: string }>(
    `${wholeSpecPrefix}/skep/v1/services/${name}/run-spec`,
    {
      body,
      headers: auth === undefined ? {} : { "X-Registry-Auth": auth },
    },
  );
  const path = `/skep/v1/runs/${ID}`;
  const options = {
    path,
    hasInput: body.AttachStdin,
    hasTty: body.Tty,
    detaches: flags.detach,
    isKept: Container?.Lifetime === "kept",
  };
  const code = await new RunSession(options, { client, io }).run();
  // Unlike the ID, the name also reaches a container that has exited on another node.
  if (flags.detach && code === 0) io.stdout.write(`${Name}\n`);
  return code;
}

/** The flags go into the spec, where the leader checks the caller's rights. `Container` says which parts the task keeps. */
function withFlags(
  spec: ServiceSpec,
  ports: readonly PortConfig[] | undefined,
  { flags }: ComposeCall<typeof runFlags>,
) {
  const { CapabilityAdd, CapabilityDrop, Labels } = spec.TaskTemplate.ContainerSpec ?? {};
  const { added, dropped } = capabilitiesToCreate(flags["cap-add"] ?? [], flags["cap-drop"] ?? []);
  const labels: Record<string, string> = Object.fromEntries((flags.label ?? []).map((pair) => pair.split(/=(.*)/s, 2)));
  const withServiceFlags = {
    ...spec,
    ...(ports && { EndpointSpec: { ...spec.EndpointSpec, Ports: ports } }),
    ...(flags["no-restore-point"] && { Labels: { ...spec.Labels, [restorePointLabel.name]: "off" } }),
  };
  const Spec = withContainer(withServiceFlags, {
    Labels: { ...Labels, ...labels },
    CapabilityAdd: [...new Set([...(CapabilityAdd ?? []).filter((name) => !dropped.includes(name)), ...added])],
    CapabilityDrop: [...new Set([...(CapabilityDrop ?? []).filter((name) => !added.includes(name)), ...dropped])],
  });
  const asked = {
    Name: flags.name,
    Lifetime: lifetimeOf(flags),
    Labels: flags.label && Object.keys(labels),
    Ports: ports ? true : flags["service-ports"],
    Aliases: flags["use-aliases"],
  };
  return { Spec, Container: Object.values(asked).some(Boolean) ? asked : undefined };
}

/** `kept`: the container stays after its command. `command`: it outlives the CLI, but not its command. */
function lifetimeOf({ detach, name, rm }: ComposeCall<typeof runFlags>["flags"]): "kept" | "command" | undefined {
  const canBeFoundLater = detach || name;
  if (canBeFoundLater && !rm) return "kept";
  return detach ? "command" : undefined;
}

/** Resolves with the service as `up` would deploy it, or with undefined after a dry run. */
async function deployDependencies(key: string, call: ComposeCall<typeof runFlags>) {
  const { flags, client } = call;
  const volumes = [...(flags.volume ?? []), ...(flags.volumes ?? [])];
  // Stdout belongs to the command, which may write a dump there.
  const io = { ...call.io, stdout: flags.quiet ? { ...call.io.stderr, write: () => {} } : call.io.stderr };
  const isRemote = client.address.kind !== "unix";
  const isWritableBind = (mount: string): boolean => /^[./~].*:/.test(mount) && !mount.endsWith(":ro");
  if (isRemote && volumes.some(isWritableBind))
    io.stderr.write(
      "WARNING: files that the command writes to a bind mount stay on its node, and do not reach this machine\n",
    );
  const overrides = new Map(volumes.length > 0 ? [[key, { volumes }]] : []);
  const done = await deployProject("run", { ...call, args: [key], io: flags["dry-run"] ? call.io : io }, overrides);
  if (done === undefined) return undefined;
  const { name, oneOffSpec, auth } = serviceOperations(done.plan).find(({ goal }) => goal === "one-off") ?? {};
  if (oneOffSpec === undefined) throw new CliError(`no such service: ${key}`);
  return {
    name,
    spec: withPayloadIds(oneOffSpec, done.applied.payloadIds),
    auth,
    project: done.project,
    loan: done.loan,
  };
}
