// Changes a service's spec according to the flags of update. All other fields stay as they are.
//
// A part of the spec that no flag names must keep its meaning, and even an empty object in place of a missing one could
// count as a change. So each helper first asks whether any of its flags was given, and returns the old value if not.
// That test is written as `(a ?? b) === undefined`.
//
// - A plain flag replaces its field.
// - `--X-add` and `--X-rm` edit a list or a map. If both name one entry, a mount is removed, but a ulimit is added.
// - In the container's fields, undefined means "keep", and null means "now empty".
// - Even without a flag, mounts are sorted, the container's empty fields are dropped, and `Labels`, `ForceUpdate` and
//   `ContainerSpec` are always present.

import { definedFields } from "../../../base/index.ts";
import type {
  ConfigReference,
  ContainerSpec,
  HostAccess,
  Mount,
  NetworkAttachmentConfig,
  Placement,
  ResourceRequirements,
  SecretReference,
  ServiceMode,
  ServiceSpec,
  TaskSpec,
} from "../../../docker/index.ts";
import { capabilitiesToUpdate } from "../../../docker/index.ts";
import { CliError } from "../../errors.ts";
import { withLabelFlags } from "../../flags/labels.ts";
import { keyValues } from "../../flags/pairs.ts";
import { parsePublish } from "../../flags/publish.ts";
import { withoutZeros } from "../../flags/zeros.ts";
import { plainFields, withoutEmptyFields } from "./container-fields.ts";
import { changedEnv, changedHosts, changedRecord, changedSet } from "./container-lists.ts";
import { logDriver } from "./create-spec.ts";
import { genericResources } from "./generic-resources.ts";
import { inGoFieldOrder } from "./order.ts";
import { privilegesOf } from "./references.ts";
import { healthcheckFromFlags, nonEmpty, restartPolicyFromFlags, updateConfigFromFlags } from "./rollout.ts";
import { swapFields } from "./swap.ts";
import type { UpdateValues } from "./update-flags.ts";
import { changedPorts } from "./update-ports.ts";

/** Values that were looked up before; undefined keeps the spec's own. */
export interface UpdateResolved {
  readonly hostAccess?: HostAccess | undefined;
  readonly networks?: readonly NetworkAttachmentConfig[];
  readonly secrets?: readonly SecretReference[];
  readonly configs?: readonly ConfigReference[];
}

export function updatedSpec(spec: ServiceSpec, flags: UpdateValues, resolved: UpdateResolved): ServiceSpec {
  const { Networks: deprecated, ...rest } = spec;
  const labels = withLabelFlags(
    changedRecord(spec.Labels ?? {}, keyValues(flags["label-add"] ?? []), flags["label-rm"] ?? []),
    flags,
  );
  const update = updateConfigFromFlags("update", flags, labels, spec.UpdateConfig);
  const rollback = updateConfigFromFlags("rollback", flags, labels, spec.RollbackConfig);
  const endpoint = endpointSpec(spec, flags);
  return inGoFieldOrder<ServiceSpec>("swarm.ServiceSpec", {
    ...rest,
    ...(deprecated && resolved.networks === undefined ? { Networks: deprecated } : {}),
    Labels: labels,
    TaskTemplate: taskTemplate(spec.TaskTemplate, flags, resolved),
    Mode: updatedMode(spec.Mode, flags),
    ...(update ? { UpdateConfig: update } : {}),
    ...(rollback ? { RollbackConfig: rollback } : {}),
    ...(endpoint === undefined ? {} : { EndpointSpec: endpoint }),
  });
}

function updatedMode(mode: ServiceMode, flags: UpdateValues): ServiceMode {
  if (flags.replicas === undefined) return mode;
  if (!mode.Replicated) throw new CliError("replicas can only be used with replicated mode");
  return { Replicated: { Replicas: flags.replicas } };
}

function endpointSpec({ EndpointSpec: spec }: ServiceSpec, flags: UpdateValues): ServiceSpec["EndpointSpec"] {
  const added = flags["publish-add"];
  const removed = flags["publish-rm"]?.flatMap(parsePublish);
  const mode = flags["endpoint-mode"];
  if ((added ?? removed ?? mode) === undefined) return spec ?? undefined;
  const ports =
    (added ?? removed) === undefined ? spec?.Ports : changedPorts(spec?.Ports ?? [], added ?? [], removed ?? []);
  return withoutZeros({ Mode: (mode as "vip" | undefined) ?? spec?.Mode, Ports: ports });
}

function taskTemplate(task: TaskSpec, flags: UpdateValues, resolved: UpdateResolved): TaskSpec {
  const restart = restartPolicyFromFlags(flags, task.RestartPolicy);
  const { Networks: before, LogDriver: driver, ...rest } = task;
  const networks = resolved.networks ?? before ?? [];
  const log = logDriver(flags, driver);
  return inGoFieldOrder<TaskSpec>("swarm.TaskSpec", {
    ...rest,
    ContainerSpec: containerSpec(task.ContainerSpec ?? {}, flags, resolved),
    ...updatedResources(task, flags),
    ...(restart ? { RestartPolicy: restart } : {}),
    ...updatedPlacement(task, flags),
    ...(networks.length === 0 ? {} : { Networks: networks }),
    ...(log ? { LogDriver: log } : {}),
    ForceUpdate: (task.ForceUpdate ?? 0) + (flags.force === true ? 1 : 0),
  });
}

function updatedResources(
  { Resources: before }: TaskSpec,
  flags: UpdateValues,
): { readonly Resources?: ResourceRequirements } {
  const limited = flags["limit-cpu"] ?? flags["limit-memory"] ?? flags["limit-pids"];
  const reserved =
    flags["reserve-cpu"] ?? flags["reserve-memory"] ?? flags["generic-resource-add"] ?? flags["generic-resource-rm"];
  const swap = swapFields(flags, flags["limit-memory"] ?? before?.Limits?.MemoryBytes);
  if ((limited ?? reserved ?? swap.SwapBytes ?? swap.MemorySwappiness) === undefined)
    return before ? { Resources: before } : {};
  const limits = withoutZeros({
    NanoCPUs: flags["limit-cpu"] ?? before?.Limits?.NanoCPUs,
    MemoryBytes: flags["limit-memory"] ?? before?.Limits?.MemoryBytes,
    Pids: flags["limit-pids"] ?? before?.Limits?.Pids,
  });
  const reservations = withoutZeros({
    NanoCPUs: flags["reserve-cpu"] ?? before?.Reservations?.NanoCPUs,
    MemoryBytes: flags["reserve-memory"] ?? before?.Reservations?.MemoryBytes,
    GenericResources: changedGeneric(before?.Reservations?.GenericResources ?? [], flags),
  });
  return {
    Resources: {
      ...before,
      ...(limited !== undefined || before?.Limits ? { Limits: limits } : {}),
      ...(reserved !== undefined || before?.Reservations ? { Reservations: reservations } : {}),
      ...swap,
    },
  };
}

type Generic = ReturnType<typeof genericResources>;

function changedGeneric(before: Readonly<Generic>, flags: UpdateValues): Generic {
  const byKind = new Map(before.map((resource) => [resource.DiscreteResourceSpec?.Kind ?? "", resource]));
  for (const added of genericResources(flags["generic-resource-add"] ?? []))
    byKind.set(added.DiscreteResourceSpec?.Kind ?? "", added);
  for (const kind of flags["generic-resource-rm"] ?? []) {
    if (!byKind.delete(kind)) throw new CliError(`could not find generic-resource \`${kind}\` to remove it`);
  }
  return [...byKind.values()];
}

function updatedPlacement({ Placement: before }: TaskSpec, flags: UpdateValues): { readonly Placement?: Placement } {
  const {
    "constraint-add": add,
    "constraint-rm": rm,
    "placement-pref-add": prefer,
    "placement-pref-rm": unprefer,
  } = flags;
  const max = flags["replicas-max-per-node"];
  if ((add ?? rm ?? prefer ?? unprefer ?? max) === undefined) return before ? { Placement: before } : {};
  const constraints =
    (add ?? rm) === undefined ? before?.Constraints : changedSet(before?.Constraints ?? [], add ?? [], rm ?? []);
  const kept = (before?.Preferences ?? []).filter(({ Spread }) => !unprefer?.includes(Spread?.SpreadDescriptor ?? ""));
  const fresh = (prefer ?? []).filter((descriptor) =>
    kept.every(({ Spread }) => Spread?.SpreadDescriptor !== descriptor),
  );
  return {
    Placement: withoutZeros({
      Constraints: constraints,
      Preferences: [...kept, ...fresh.map((SpreadDescriptor) => ({ Spread: { SpreadDescriptor } }))],
      MaxReplicas: max ?? before?.MaxReplicas,
      Platforms: before?.Platforms,
    }),
  };
}

function containerSpec(spec: ContainerSpec, flags: UpdateValues, resolved: UpdateResolved): ContainerSpec {
  const edited: ContainerSpec = {
    ...spec,
    ...replacedFields(spec, flags),
    ...updatedLists(spec, flags),
    ...(resolved.hostAccess && { HostAccess: resolved.hostAccess }),
    ...definedFields({ Secrets: resolved.secrets, Configs: resolved.configs }),
    ...(flags["credential-spec"] === undefined
      ? {}
      : {
          Privileges: {
            ...spec.Privileges,
            ...privilegesOf(flags["credential-spec"], resolved.configs ?? []),
          } as NonNullable<ContainerSpec["Privileges"]>,
        }),
  };
  const { Init, StopGracePeriod, DNSConfig, ...rest } = edited;
  return inGoFieldOrder<ContainerSpec>("swarm.ContainerSpec", {
    ...withoutEmptyFields(rest),
    // These three mean something even when they are false, 0 or empty.
    ...(Init === undefined || Init === null ? {} : { Init }),
    ...(StopGracePeriod === undefined || StopGracePeriod === null ? {} : { StopGracePeriod }),
    ...(DNSConfig === undefined || DNSConfig === null ? {} : { DNSConfig }),
  });
}

/** The fields that flags replace. */
function replacedFields(spec: ContainerSpec, flags: UpdateValues): Partial<ContainerSpec> {
  const health = healthcheckFromFlags(flags, spec.Healthcheck);
  return definedFields({
    Image: flags.image,
    Command: flags.entrypoint,
    Args: flags.args,
    Init: flags.init,
    StopGracePeriod: flags["stop-grace-period"],
    Healthcheck: health,
    ...plainFields(flags),
  });
}

/** The lists that flags change entry by entry. */
function updatedLists(spec: ContainerSpec, flags: UpdateValues): Partial<ContainerSpec> {
  // The new value if one of its flags was given, and otherwise undefined, which keeps the field.
  const edit = <T>(given: unknown, value: () => T): T | undefined => (given === undefined ? undefined : value());
  const record = (before: ContainerSpec["Labels"], name: "container-label" | "sysctl") =>
    edit(
      flags[`${name}-add`] ?? flags[`${name}-rm`],
      () =>
        nonEmpty(changedRecord(before ?? {}, keyValues(flags[`${name}-add`] ?? []), flags[`${name}-rm`] ?? [])) ?? null,
    );
  const capabilities = edit(flags["cap-add"] ?? flags["cap-drop"], () =>
    capabilitiesToUpdate(
      { added: spec.CapabilityAdd ?? [], dropped: spec.CapabilityDrop ?? [] },
      flags["cap-add"] ?? [],
      flags["cap-drop"] ?? [],
    ),
  );
  const edited = record(spec.Labels, "container-label");
  const labels = nonEmpty(withLabelFlags((edited === undefined ? spec.Labels : edited) ?? {}, flags, "container"));
  return definedFields({
    // If no label is left, those that the spec had are cleared.
    Labels: labels ?? (spec.Labels ? null : edited),
    Env: edit(flags["env-add"] ?? flags["env-rm"], () =>
      changedEnv(spec.Env ?? [], flags["env-add"] ?? [], flags["env-rm"] ?? []),
    ),
    Groups: edit(flags["group-add"] ?? flags["group-rm"], () =>
      changedSet(spec.Groups ?? [], flags["group-add"] ?? [], flags["group-rm"] ?? []),
    ),
    Mounts: edit(flags["mount-add"] ?? flags["mount-rm"] ?? spec.Mounts ?? undefined, () =>
      changedMounts(spec.Mounts ?? [], flags["mount-add"] ?? [], flags["mount-rm"] ?? []),
    ),
    Hosts: edit(flags["host-add"] ?? flags["host-rm"], () =>
      changedHosts(spec.Hosts ?? [], flags["host-add"] ?? [], flags["host-rm"] ?? []),
    ),
    DNSConfig: dnsConfig(spec, flags),
    Sysctls: record(spec.Sysctls, "sysctl"),
    CapabilityAdd: capabilities?.added,
    CapabilityDrop: capabilities?.dropped,
    Ulimits: edit(flags["ulimit-add"] ?? flags["ulimit-rm"], () => changedUlimits(spec, flags)),
  });
}

function dnsConfig({ DNSConfig: before }: ContainerSpec, flags: UpdateValues): ContainerSpec["DNSConfig"] | undefined {
  const change = (
    name: "dns" | "dns-search" | "dns-option",
    old: readonly string[] | null | undefined,
  ): readonly string[] => changedSet(old ?? [], flags[`${name}-add`] ?? [], flags[`${name}-rm`] ?? []);
  const given =
    flags["dns-add"] ??
    flags["dns-rm"] ??
    flags["dns-search-add"] ??
    flags["dns-search-rm"] ??
    flags["dns-option-add"] ??
    flags["dns-option-rm"];
  if (given === undefined) return undefined;
  return withoutZeros({
    Nameservers: change("dns", before?.Nameservers),
    Search: change("dns-search", before?.Search),
    Options: change("dns-option", before?.Options),
  });
}

/** One mount for each target, sorted by source, then by target. */
function changedMounts(before: readonly Mount[], added: readonly Mount[], removed: readonly string[]): Mount[] {
  const byTarget = new Map<string, Mount>();
  for (const mount of added) {
    if (byTarget.has(mount.Target ?? "")) throw new CliError("duplicate mount target");
    byTarget.set(mount.Target ?? "", mount);
  }
  const kept = before.filter(({ Target = "" }) => !byTarget.has(Target));
  const key = ({ Source = "", Target = "" }: Mount): string => `${Source}\0${Target}`;
  return [...kept, ...byTarget.values()]
    .filter(({ Target = "" }) => !removed.includes(Target))
    .sort((a, b) => (key(a) < key(b) ? -1 : 1));
}

function changedUlimits(
  { Ulimits: before }: ContainerSpec,
  flags: UpdateValues,
): NonNullable<ContainerSpec["Ulimits"]> {
  const byName = new Map((before ?? []).map((limit) => [limit.Name, limit]));
  for (const name of flags["ulimit-rm"] ?? []) byName.delete(name);
  for (const limit of flags["ulimit-add"] ?? []) byName.set(limit.Name, limit);
  return [...byName.values()].sort((a, b) => (a.Name < b.Name ? -1 : 1));
}
