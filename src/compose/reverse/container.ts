// Turns a service's spec back into the keys of a Compose file that mean the same to Skep and to Docker Compose.
// Undefined and empty values are dropped when the file is printed.

import type { ContainerSpec, Labels, Mount, ResourceRequirements, ServiceSpec } from "../../docker/index.ts";

export type Keys = Readonly<Record<string, unknown>>;

export function containerKeys({ TaskTemplate }: ServiceSpec): Keys {
  const { Resources, LogDriver } = TaskTemplate;
  const container = TaskTemplate.ContainerSpec ?? {};
  const { Command, DNSConfig, Healthcheck: check, HostAccess: access, Hooks } = container;
  const { SwapBytes: swap, Limits, MemorySwappiness } = Resources ?? {};
  return {
    platform: container.Platform,
    // A list with one empty word would be dropped.
    entrypoint: Command?.join() === "" && Command.length > 0 ? "" : Command,
    command: container.Args,
    working_dir: container.Dir,
    user: container.User,
    group_add: container.Groups,
    init: container.Init,
    tty: container.TTY,
    stdin_open: container.OpenStdin,
    read_only: container.ReadOnly,
    stop_signal: container.StopSignal,
    stop_grace_period: duration(container.StopGracePeriod),
    healthcheck: check && {
      test: check.Test,
      interval: duration(check.Interval),
      timeout: duration(check.Timeout),
      start_period: duration(check.StartPeriod),
      start_interval: duration(check.StartInterval),
      retries: check.Retries,
    },
    extra_hosts: container.Hosts?.flatMap((line) => {
      const [ip, ...names] = line.split(/\s+/);
      return names.map((name) => `${name}=${ip}`);
    }),
    dns: DNSConfig?.Nameservers,
    dns_search: DNSConfig?.Search,
    dns_opt: DNSConfig?.Options,
    sysctls: container.Sysctls,
    cap_add: container.CapabilityAdd,
    cap_drop: container.CapabilityDrop,
    ulimits: Object.fromEntries(
      container.Ulimits?.map(({ Name, Soft, Hard }) => [Name, { soft: Soft, hard: Hard }]) ?? [],
    ),
    oom_score_adj: container.OomScoreAdj,
    shm_size: container.ShmSize,
    // Compose counts memory plus swap, whereas the spec has only the swap. -1 is unlimited in both.
    memswap_limit: typeof swap === "number" && swap >= 0 ? swap + (Limits?.MemoryBytes ?? 0) : swap,
    mem_swappiness: MemorySwappiness,
    privileged: access?.Privileged,
    devices: access?.Devices?.map(({ PathOnHost, PathInContainer, CgroupPermissions }) =>
      [PathOnHost, PathInContainer || PathOnHost, CgroupPermissions].filter(Boolean).join(":"),
    ),
    device_cgroup_rules: access?.DeviceCgroupRules,
    security_opt: [
      ...(access?.SecurityOpt ?? []),
      ...(container.Privileges?.NoNewPrivileges ? ["no-new-privileges"] : []),
    ],
    pid: access?.PidMode,
    ipc: access?.IpcMode,
    post_start: Hooks?.PostStart?.map(hookKeys),
    pre_stop: Hooks?.PreStop?.map(hookKeys),
    logging: { driver: LogDriver?.Name, options: LogDriver?.Options },
  };
}

function hookKeys(hook: NonNullable<NonNullable<ContainerSpec["Hooks"]>["PreStop"]>[number]): Keys {
  const { Command: command, User: user, Dir: working_dir, Env: environment, Privileged: privileged } = hook;
  return { command, user, working_dir, environment, privileged };
}

export function resourceKeys({ TaskTemplate: { Resources, ContainerSpec: container } }: ServiceSpec): Keys {
  const amounts = ({ NanoCPUs, MemoryBytes }: ResourceRequirements["Limits"] & object = {}) => ({
    cpus: NanoCPUs && String(NanoCPUs / 1e9),
    memory: MemoryBytes && String(MemoryBytes),
  });
  const { Limits, Reservations } = Resources ?? {};
  return {
    limits: { ...amounts(Limits ?? {}), pids: Limits?.Pids },
    reservations: {
      ...amounts(Reservations ?? {}),
      generic_resources: Reservations?.GenericResources?.map(({ DiscreteResourceSpec: each }) => ({
        discrete_resource_spec: { kind: each?.Kind, value: each?.Value },
      })),
      devices: container?.HostAccess?.DeviceRequests?.map((each) => ({
        driver: each.Driver,
        count: each.Count === -1 ? "all" : each.Count,
        device_ids: each.DeviceIDs,
        capabilities: each.Capabilities?.flat(),
        options: each.Options,
      })),
    },
  };
}

/** The keys of `deploy` that only a swarm uses. */
export function swarmKeys({ Mode, TaskTemplate, UpdateConfig, RollbackConfig, EndpointSpec }: ServiceSpec): Keys {
  const { Placement, RestartPolicy: restart } = TaskTemplate;
  const rollout = (config: ServiceSpec["UpdateConfig"]) =>
    config && {
      parallelism: config.Parallelism,
      delay: duration(config.Delay),
      failure_action: config.FailureAction,
      monitor: duration(config.Monitor),
      max_failure_ratio: config.MaxFailureRatio || undefined,
      order: config.Order,
    };
  const modes = { global: Mode.Global, "global-job": Mode.GlobalJob, "replicated-job": Mode.ReplicatedJob };
  return {
    mode: Object.entries(modes).find(([, mode]) => mode)?.[0],
    replicas: Mode.Replicated?.Replicas ?? Mode.ReplicatedJob?.TotalCompletions,
    endpoint_mode: EndpointSpec?.Mode === "dnsrr" ? "dnsrr" : undefined,
    update_config: rollout(UpdateConfig),
    rollback_config: rollout(RollbackConfig),
    restart_policy: restart && {
      condition: restart.Condition,
      delay: duration(restart.Delay),
      max_attempts: restart.MaxAttempts || undefined,
      window: duration(restart.Window),
    },
    placement: {
      constraints: Placement?.Constraints,
      preferences: Placement?.Preferences?.map(({ Spread }) => ({ spread: Spread?.SpreadDescriptor })),
      max_replicas_per_node: Placement?.MaxReplicas,
    },
  };
}

/** The long form, without the source. */
export function mountKeys({
  Type,
  Target,
  ReadOnly,
  BindOptions,
  VolumeOptions,
  ImageOptions,
  TmpfsOptions,
}: Mount): Keys {
  const recursive = {
    disabled: BindOptions?.NonRecursive,
    writable: BindOptions?.ReadOnlyNonRecursive,
    readonly: BindOptions?.ReadOnlyForceRecursive,
  };
  return {
    type: Type,
    target: Target,
    read_only: ReadOnly,
    bind: {
      propagation: BindOptions?.Propagation,
      create_host_path: BindOptions?.CreateMountpoint,
      recursive: Object.entries(recursive).find(([, isSet]) => isSet)?.[0],
    },
    volume: { nocopy: VolumeOptions?.NoCopy, subpath: VolumeOptions?.Subpath },
    image: { subpath: ImageOptions?.Subpath },
    tmpfs: { size: TmpfsOptions?.SizeBytes, mode: TmpfsOptions?.Mode || undefined },
  };
}

/** Without the labels that a deploy derives from the file. */
export function ownLabels(labels: Labels | null | undefined): Labels {
  const isDerived = (name: string) => /^(com\.docker\.(stack|compose)\.|skep\.stack\.|io\.skep\.)/.test(name);
  return Object.fromEntries(Object.entries(labels ?? {}).filter(([name]) => !isDerived(name)));
}

function duration(nanoseconds: number | null | undefined): string | undefined {
  if (typeof nanoseconds !== "number") return undefined;
  return nanoseconds % 1e9 === 0 ? `${nanoseconds / 1e9}s` : `${nanoseconds / 1e6}ms`;
}
