// Builds the spec of the one-off job for `service run` and `compose run`. It has the service's container, mounts and
// networks. It has no port, alias, hostname, health check or label, so that no client takes it for the service, unless
// a flag of `compose run` adds one.

import { SwarmError } from "../../base/index.ts";
import type { ExecCommand } from "../../gen/skep/v1/exec.ts";
import {
  ContainerSpec,
  EndpointMode,
  HealthConfig,
  type Mount,
  type PortConfig,
  PublishMode,
  RestartCondition,
  ServiceSpec,
} from "../../gen/skep/v1/specs.ts";
import { stackLabel, stackOf } from "../access/confinement/stacks.ts";
import { placementGroup, sharingLabelsIn } from "../labels/groups.ts";
import { restorePointLabel } from "../labels/restore-point.ts";
import { groupKeyOf } from "../placement/groups.ts";
import { pullLabel } from "../services/pull-policy.ts";
import { dataLabel, keepsReplicasTogether } from "../volumes/data.ts";
import { withPlainSlashes } from "../volumes/directories.ts";
import { asNamedMount } from "../volumes/unnamed.ts";
import { allMountsOf, dataWriters, fixedSourceOf } from "../volumes/uses.ts";
import { composeOneOffLabel, composeProjectLabel, composeServiceLabel, containerNameLabel } from "./compose-labels.ts";

/** The message of a task whose container starts as soon as its client has attached. */
export const awaitsClientMessage = "waiting for its client";
/** The time before a `service run` is removed after its client disconnects. */
export const oneOffLeaseMs = 30_000;
/** @limit Requests: seconds that the command of a removed `service run` has to stop */
const graceSeconds = 10;
/** With its suffix, the job's name has the 63 characters that a name may have. */
const nameLengthMax = 52;

export interface OneOffCommand extends Pick<ExecCommand, "argv" | "env" | "user" | "dir" | "hasInput" | "terminal"> {
  /** Empty: that of the service. */
  readonly entrypoint: readonly string[];
  /** The user lets the command write beside the tasks that use the same data. */
  readonly sharesData: boolean;
  /** The command may write to anonymous volumes whose files the service does not get. Absent: the swarm's default. */
  readonly writesPrivately?: boolean | undefined;
  readonly container?: OneOffContainer | undefined;
}

/** Set on a run's job. Its node then mounts read-only the anonymous volumes that the service would not see. */
export const readOnlyVolumesLabel = "skep.stack.run-read-only";

/** A run is removed when its client has gone, when its command has exited, or only with its service. */
export const oneOffLifetimes = ["client", "command", "kept"] as const;
type Lifetime = (typeof oneOffLifetimes)[number];
const lifetimeLabel = "skep.stack.run-lifetime";

export function oneOffLifetimeOf({ annotations }: ServiceSpec): Lifetime {
  return oneOffLifetimes.find((each) => each === annotations?.labels[lifetimeLabel]) ?? "client";
}

/** Makes the run a container of its Compose project. */
interface OneOffContainer {
  /** Empty: a generated one. */
  readonly name: string;
  readonly lifetime: Lifetime;
  /** The names of the container labels that it takes from the spec. */
  readonly labels: readonly string[];
  readonly hasPorts: boolean;
  readonly hasAliases: boolean;
}

export interface OneOffPlace {
  readonly jobId: string;
  readonly serviceId: string;
  /** Undefined: the scheduler chooses. */
  readonly nodeId: string | undefined;
  /** The volumes and directories that services write at present. */
  readonly busyData: ReadonlySet<string>;
  readonly hasReadOnlyVolumes: boolean;
}

export function oneOffSpec(
  spec: ServiceSpec,
  command: OneOffCommand,
  { jobId, serviceId, nodeId, busyData, hasReadOnlyVolumes }: OneOffPlace,
): ServiceSpec {
  const { name = "", labels = {} } = spec.annotations ?? {};
  const { container = ContainerSpec.fromPartial({}), resources, placement, networks = [] } = spec.task ?? {};
  const only = (...names: readonly string[]) =>
    Object.fromEntries(Object.entries(labels).filter(([key]) => names.includes(key)));
  const constraints: readonly string[] = [...(placement?.constraints ?? []), ...(nodeId ? [`node.id==${nodeId}`] : [])];
  const own = command.container;
  const attachments: typeof networks = networks.map((each) => ({
    ...each,
    aliases: own?.hasAliases ? each.aliases : [],
    ipv4Address: undefined,
  }));
  // `--service-ports` publishes the ports only on the run's own node, outside the routing mesh.
  const ports: readonly PortConfig[] = (own?.hasPorts ? (spec.endpoint?.ports ?? []) : []).map((port) => ({
    ...port,
    publishMode: PublishMode.HOST,
  }));
  // Data that a service is writing is mounted read-only, unless the user or the service allows several writers.
  const shares = command.sharesData || (dataWriters.of(spec) ?? "one") !== "one" || keepsReplicasTogether(spec);
  const mounts: readonly Mount[] = allMountsOf(spec)
    .map((mount) => mountOfFirstSlot(spec, serviceId, asNamedMount(mount)))
    .map((mount) => (!shares && busyData.has(withPlainSlashes(mount.source)) ? { ...mount, readOnly: true } : mount));
  return ServiceSpec.fromPartial({
    annotations: {
      name: `${name.slice(0, nameLengthMax)}-run-${jobId.slice(0, 6)}`,
      // A run never starts without the data, and never moves it.
      labels: {
        ...only(stackLabel, pullLabel, restorePointLabel.name, "skep.socket", "skep.socket.certificate"),
        ...(groupKeyOf(spec) !== "" && only(placementGroup.name)),
        ...(own && { [lifetimeLabel]: own.lifetime }),
        ...(hasReadOnlyVolumes && { [readOnlyVolumesLabel]: "true" }),
        [dataLabel]: "pin",
        ...(shares && { [dataWriters.name]: "many" }),
      },
    },
    task: {
      isOneOff: true,
      container: {
        ...withCommand(container, command),
        mounts,
        labels: {
          ...(own && composeLabels(spec, own, jobId)),
          ...only(stackLabel),
          ...sharingLabelsIn(container.labels),
        },
      },
      // The service holds its reservations, so a run that reserved as much might never get a node.
      resources: { limits: resources?.limits },
      restart: { condition: RestartCondition.NONE },
      placement: {
        constraints,
        platforms: placement?.platforms ?? [],
      },
      networks: attachments,
      // A dump or a console belongs in no log, unless the container outlives its client.
      logDriver: own && own.lifetime !== "client" ? spec.task?.logDriver : { name: "none" },
    },
    mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } },
    endpoint: { mode: EndpointMode.DNSRR, ports },
  });
}

function composeLabels(spec: ServiceSpec, { name, labels }: OneOffContainer, jobId: string) {
  const given = spec.task?.container?.labels ?? {};
  const project = stackOf(spec) ?? "";
  const key = given[composeServiceLabel] ?? spec.annotations?.name.slice(project.length + 1) ?? "";
  return {
    ...Object.fromEntries(Object.entries(given).filter(([label]) => labels.includes(label))),
    // Compose's own labels, by which its tools recognize a one-off container of the service.
    [composeProjectLabel]: project,
    [composeServiceLabel]: key,
    [composeOneOffLabel]: "True",
    [containerNameLabel]: name || `${project}-${key}-run-${jobId.slice(0, 12)}`,
  };
}

function withCommand(
  container: ContainerSpec,
  { argv, entrypoint, env, user, dir, hasInput, terminal }: OneOffCommand,
): ContainerSpec {
  // Escapes `{{`, so that the user's values are not expanded as Go templates.
  const asText = env.map((entry) => entry.replaceAll("{{", '{{"{{"}}'));
  return {
    ...container,
    command: entrypoint.length > 0 ? entrypoint : container.command,
    args: entrypoint.length + argv.length > 0 ? argv : container.args,
    env: [...new Map([...container.env, ...asText].map((entry) => [entry.split("=", 1)[0], entry])).values()],
    user: user || container.user,
    dir: dir || container.dir,
    tty: terminal !== undefined,
    openStdin: hasInput,
    hostname: "",
    healthcheck: HealthConfig.fromPartial({ test: ["NONE"] as readonly string[] }),
    stopGracePeriod: { seconds: graceSeconds, nanos: 0 },
  };
}

/** Fills in the templates of a mount, because the job has another name and slot. */
function mountOfFirstSlot(spec: ServiceSpec, serviceId: string, mount: Mount): Mount {
  const source = fixedSourceOf(spec, mount.source, serviceId, spec.mode?.$case === "replicated" ? 1 : 0);
  const options = Object.values(mount.volume?.driver?.options ?? {});
  if (source !== undefined && !options.some((text) => text.includes("{{"))) return { ...mount, source };
  throw new SwarmError(
    "FailedPrecondition",
    `a one-off task cannot share the mount at ${mount.target}, because it uses a per-task template: use 'skep service exec'`,
  );
}
