// Writes the Compose file of a running stack from its specs, so the file also has what rollbacks and `service update`
// have changed. For `skep`, a deploy of the file gives the same specs again. For `docker`, it has one container for each
// service, and Docker Compose's equivalents of sites, jobs and `pre_start` steps.

import { isRecord } from "../../base/index.ts";
import {
  type ExportedService,
  type FileTarget,
  isJob,
  type Mount,
  modelOf,
  mountsOf,
  type PayloadKind,
  type ServiceSpec,
  type StackExport,
} from "../../docker/index.ts";
import {
  containerNameLabel,
  deepEqual,
  defaultsLabel,
  expandSource,
  httpRoutes,
  namesSentFiles,
  preStartOwnerOf,
  sidecarLabel,
  stoppedLabel,
  volumesFrom,
} from "../../model/index.ts";
import { printPlain } from "../print.ts";
import { containerKeys, type Keys, mountKeys, ownLabels, resourceKeys, swarmKeys } from "./container.ts";

/** Where the archive has the things that the specs name. */
export interface ExportLayout {
  /** Relative paths, by the source of a bind mount or the image of project files. */
  readonly paths: ReadonlyMap<string, string>;
  readonly imageOf: (reference: string) => string;
}

/** The keys in which a `pre_start` step may differ from its service. */
const stepKeys = `image user working_dir env_file environment volumes tmpfs secrets configs extra_hosts cap_add cap_drop
  init read_only privileged`.split(/\s+/);
const firstSitePort = 8080;
const defaultMode = 0o444;

interface PayloadFile {
  readonly kind: PayloadKind;
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export class ReversedFile {
  /** The text of each file with variables, by its path. */
  readonly envFiles = new Map<string, string>();
  /** For `docker`: the file of each secret and config, by its path. */
  readonly payloadFiles = new Map<string, PayloadFile>();
  /** For `docker`: the port on the loopback address of each site. */
  readonly sitePorts = new Map<string, number>();
  /** The top-level sections, which grow as services refer to their entries. */
  readonly sections: Record<"networks" | "volumes" | "secrets" | "configs", Record<string, Keys>> = {
    networks: {},
    volumes: {},
    secrets: {},
    configs: {},
  };
  readonly text: string;
  readonly #stack: StackExport;
  readonly #layout: ExportLayout;
  readonly #isDocker: boolean;

  constructor(stack: StackExport, layout: ExportLayout, reader: "skep" | "docker") {
    this.#stack = stack;
    this.#layout = layout;
    this.#isDocker = reader === "docker";
    for (const { Kind, Name } of stack.Payloads) this.#payload(Kind, Name);
    const services = stack.Services.flatMap((each) => {
      if (this.#isDocker) return [[each.Key, this.#forDocker(each)]];
      return this.#ownerOf(each) ? [] : [[each.Key, this.#forSkep(each)]];
    });
    for (const { Kind: kind, Name: name } of stack.Payloads)
      this.payloadFiles.getOrInsert(`${kind}s/${name}`, { kind, name, uid: 0, gid: 0, mode: defaultMode });
    const sections = { services: Object.fromEntries(services) as Record<string, Keys>, ...this.sections };
    const used = Object.entries(sections).flatMap(([name, entries]) => {
      const printed = Object.entries(entries).map(([key, keys]) => [key, printable(keys) ?? {}]);
      return printed.length > 0 ? [[name, Object.fromEntries(printed)]] : [];
    });
    this.text = printPlain(
      { name: this.#isDocker ? stack.Name.toLowerCase() : stack.Name, ...Object.fromEntries(used) },
      "yaml",
    );
  }

  #forSkep(service: ExportedService): Keys {
    const { Spec } = service;
    const keys = this.#commonKeys(service);
    const pre_start = this.#stepsOf(service).map((step) => {
      const own = this.#commonKeys(step);
      const changed = stepKeys.flatMap((name) => (deepEqual(own[name], keys[name]) ? [] : [[name, own[name]]]));
      return { entrypoint: own["entrypoint"], command: own["command"], ...Object.fromEntries(changed) };
    });
    const deploy = {
      ...swarmKeys(Spec),
      ...(Spec.Labels?.[stoppedLabel] && { restart_policy: undefined }),
      resources: resourceKeys(Spec),
      labels: ownLabels(Spec.Labels),
    };
    return { ...keys, depends_on: this.#dependencies(service), pre_start, deploy };
  }

  #forDocker(service: ExportedService): Keys {
    const { Spec } = service;
    const owner = this.#ownerOf(service) ?? service;
    const steps = this.#stepsOf(owner);
    const earlier = owner === service ? steps : steps.slice(0, steps.indexOf(service));
    const completed = earlier.map(({ Key }) => [Key, { condition: "service_completed_successfully" }]);
    const keys = this.#commonKeys(service);
    const isIdle = (Spec.Mode.Replicated?.Replicas ?? Spec.Mode.ReplicatedJob?.TotalCompletions) === 0;
    return {
      ...keys,
      // An image whose name the export has changed comes with the archive, and no registry has it.
      pull_policy: keys["image"] === Spec.TaskTemplate.ContainerSpec?.Image ? undefined : "never",
      ports: [...(keys["ports"] as readonly Keys[]), ...this.#portsOfSites(Spec)],
      depends_on: { ...this.#dependencies(owner), ...Object.fromEntries(completed) },
      restart: restartOf(Spec),
      // `up` must not run a scheduled job.
      profiles: isIdle || Spec.Labels?.["skep.cron"] ? ["manual"] : undefined,
      deploy: { resources: resourceKeys(Spec) },
    };
  }

  #commonKeys(service: ExportedService): Keys {
    const { Spec } = service;
    const container = Spec.TaskTemplate.ContainerSpec ?? {};
    const { [volumesFrom.name]: sharers, [sidecarLabel.name]: sidecar, ...labels } = ownLabels(container.Labels);
    const [owner, options = ""] = sidecar?.split(":") ?? [];
    const shared = (kind: string) => options.split(",").includes(kind) && `service:${this.#keyOf(owner)}`;
    // Only the short form under `tmpfs` can express mount options, so those mounts are not listed under `volumes`.
    const lines = mountsOf(Spec).filter(({ TmpfsOptions }) => TmpfsOptions?.Options?.length);
    return {
      image: this.#layout.imageOf(container.Image ?? ""),
      container_name: container.Labels?.[containerNameLabel] || undefined,
      hostname: container.Hostname && this.#plain(container.Hostname, Spec),
      ...containerKeys(Spec),
      ...this.#variables(service),
      // `network_mode`, `pid` and `ipc` imply a sidecar. One that shares no namespace keeps its label.
      labels: { ...labels, ...(!/network|pid|ipc/.test(options) && { [sidecarLabel.name]: sidecar }) },
      volumes: mountsOf(Spec).flatMap((mount) => (lines.includes(mount) ? [] : this.#mount(mount, Spec))),
      tmpfs: lines.map(
        ({ Target, TmpfsOptions }) => `${Target}:${TmpfsOptions?.Options?.map((each) => each.join("=")).join()}`,
      ),
      volumes_from: sharers?.split(",").map((term) => term.replace(/^[^:]+/, (name) => this.#keyOf(name))),
      secrets: container.Secrets?.flatMap(({ SecretName, File }) =>
        File ? this.#reference("secret", SecretName, File) : [],
      ),
      configs: container.Configs?.flatMap(({ ConfigName, File }) =>
        File ? this.#reference("config", ConfigName, File) : [],
      ),
      ports: (Spec.EndpointSpec?.Ports ?? []).map((port) => ({
        name: port.Name,
        target: port.TargetPort,
        published: port.PublishedPort ? String(port.PublishedPort) : undefined,
        host_ip: port.HostIP || undefined,
        protocol: port.Protocol,
        mode: this.#isDocker ? undefined : port.PublishMode,
      })),
      ...(shared("network") ? { network_mode: shared("network") } : this.#attachments(service)),
      ...(shared("pid") && { pid: shared("pid") }),
      ...(shared("ipc") && { ipc: shared("ipc") }),
    };
  }

  /** The variables go into a file, unless its format cannot hold them or the two readers need different values. */
  #variables(service: ExportedService): Keys {
    const { Spec } = service;
    const { Env } = Spec.TaskTemplate.ContainerSpec ?? {};
    const { filed = [], inline = [] } = Object.groupBy(Env ?? [], (line) =>
      /^[\w.-]+=/.test(line) && !line.includes("{{") ? "filed" : "inline",
    );
    const owner = this.#ownerOf(service);
    const sharesFile = owner && deepEqual(owner.Spec.TaskTemplate.ContainerSpec?.Env, Env);
    const path = `env/${(sharesFile ? owner : service).Key}.env`;
    const quoted = (value: string) =>
      `"${value
        .replace(/[\\"$]/g, "\\$&")
        .replaceAll("\n", "\\n")
        .replaceAll("\r", "\\r")}"`;
    if (filed.length > 0)
      this.envFiles.set(path, filed.map((line) => `${line.replace(/(?<==).*/s, quoted)}\n`).join(""));
    const isLiteral = Spec.Labels?.[defaultsLabel] === "compose";
    return {
      env_file: filed.length > 0 ? [path] : [],
      environment: inline.map((line) => this.#plain(line, Spec, isLiteral)),
    };
  }

  #mount(mount: Mount, spec: ServiceSpec): Keys {
    const { Type, VolumeOptions: options } = mount;
    const source = this.#plain(mount.Source ?? "", spec);
    const path = this.#layout.paths.get(source);
    const keys = mountKeys(mount);
    if (Type === "image" && namesSentFiles(source))
      return {
        type: "bind",
        source: `./${[path, mount.ImageOptions?.Subpath].filter(Boolean).join("/")}`,
        target: mount.Target,
        read_only: true,
      };
    if (Type === "image") return { source: this.#layout.imageOf(source), ...keys };
    if (Type !== "volume" || source === "") return { source: path ? `./${path}` : source || undefined, ...keys };
    const { Name: driver, Options: driver_opts } = options?.DriverConfig ?? {};
    const isOmitted = this.#stack.Sources.some(({ Name, Content }) => Content === "omitted" && Name === source);
    // A volume whose data is not in the archive is external if it has no labels, not even that of the stack.
    const isExternal = isOmitted && Object.keys(options?.Labels ?? {}).length === 0;
    const own = { driver, driver_opts, labels: ownLabels(options?.Labels) };
    return { source: this.#define("volumes", source, isExternal ? { external: true } : own), ...keys };
  }

  #attachments({ Key, Spec }: ExportedService): Keys {
    const attachments = Spec.TaskTemplate.Networks ?? [];
    const mode = attachments.find(({ Target = "" }) => ["host", "none", "bridge"].includes(Target));
    if (mode) return { network_mode: mode.Target };
    // A deploy adds the names of the service and of its sidecars.
    const isSidecar = ({ Spec: other }: ExportedService) => sidecarLabel.of(modelOf(other))?.owner === Spec.Name;
    const named = this.#stack.Services.filter((each) => each.Key === Key || (!this.#isDocker && isSidecar(each)));
    const implied = named.flatMap((each) => [
      each.Key,
      `${this.#stack.Name}-${each.Key}-1`,
      each.Spec.TaskTemplate.ContainerSpec?.Labels?.[containerNameLabel],
    ]);
    const networks = attachments.map(({ Target = "", Aliases, IPv4Address: ipv4_address, DriverOpts }) => {
      const aliases = Aliases?.filter((alias) => !implied.includes(alias));
      return [this.#network(Target), printable({ aliases, ipv4_address, driver_opts: DriverOpts }) ?? null];
    });
    return { networks: new Map(networks as [string, unknown][]) };
  }

  #network(name: string): string {
    const network = this.#stack.Networks.find(({ Name }) => Name === name);
    if (network === undefined) return this.#define("networks", name, { external: true });
    const { Driver, Options, Attachable, Internal, EnableIPv6, IPAM, Labels } = network;
    const config = IPAM.Config?.map(({ Subnet, IPRange, Gateway, AuxiliaryAddresses }) => ({
      subnet: Subnet,
      ip_range: IPRange,
      gateway: Gateway,
      aux_addresses: AuxiliaryAddresses,
    }));
    const isOverlay = Driver === "overlay";
    return this.#define("networks", name, {
      ...(!isOverlay && { driver: Driver, driver_opts: Options }),
      ...(isOverlay && !this.#isDocker && { driver_opts: Options, attachable: Attachable || undefined }),
      internal: Internal || undefined,
      enable_ipv6: EnableIPv6 || undefined,
      ipam: { config },
      labels: ownLabels(Labels),
    });
  }

  /** Docker Compose mounts a file as it is, so each owner and mode that a container asks for gets its own copy. */
  #reference(kind: PayloadKind, name: string, { Name: target, UID, GID, Mode: mode }: FileTarget): Keys {
    const source = this.#payload(kind, name);
    const wanted = { kind, name, uid: Number(UID) || 0, gid: Number(GID) || 0, mode };
    if (!this.#isDocker) {
      const ids = { uid: UID === "0" ? undefined : UID, gid: GID === "0" ? undefined : GID };
      return { source, target, ...ids, mode: mode === defaultMode ? undefined : `0${mode.toString(8)}` };
    }
    const hasData = this.#stack.Payloads.some((each) => each.Kind === kind && each.Name === name && each.Data);
    const first = this.payloadFiles.getOrInsert(`${kind}s/${name}`, wanted);
    if (!hasData || deepEqual(first, wanted)) return { source, target };
    const variant = `${wanted.uid}-${wanted.gid}-${mode.toString(8)}`;
    const path = `${kind}s/${name}@${variant}`;
    this.payloadFiles.set(path, wanted);
    this.sections[`${kind}s`][`${source}-${variant}`] = { name, file: `./${path}` };
    return { source: `${source}-${variant}`, target };
  }

  /** Docker Compose has no external secrets, so every payload names a file, which the archive may lack. */
  #payload(kind: PayloadKind, name: string): string {
    const own = this.#stack.Payloads.find(({ Kind, Name }) => Kind === kind && Name === name);
    const file = `./${kind}s/${name}`;
    const forSkep = own ? { file, labels: ownLabels(own.Labels), template_driver: own.Templating } : { external: true };
    return this.#define(`${kind}s`, name, this.#isDocker ? { file } : forSkep);
  }

  /** Returns the key of a top-level entry. */
  #define(section: keyof ReversedFile["sections"], name: string, keys: Keys): string {
    const entries = this.sections[section];
    let key = name.replace(`${this.#stack.Name}_`, "").replace(/[^\w.-]+/g, "-");
    // Two names may give the same key. The later one gets underscores until its key is free.
    while ((entries[key]?.["name"] ?? name) !== name) key += "_";
    entries[key] ??= { name, ...keys };
    return key;
  }

  #dependencies({ DependsOn }: ExportedService): Keys {
    const entries = DependsOn.flatMap(({ Key, Awaits, Restarts }) => {
      const spec = this.#stack.Services.find((each) => each.Key === Key)?.Spec;
      if (spec === undefined) return [];
      const { Labels, Healthcheck } = spec.TaskTemplate.ContainerSpec ?? {};
      const lacksCheck = this.#isDocker && Labels?.["skep.probe"] !== undefined && !Healthcheck;
      const awaited = isJob(spec) ? "service_completed_successfully" : "service_healthy";
      return [
        [Key, { condition: Awaits && !lacksCheck ? awaited : "service_started", restart: Restarts || undefined }],
      ];
    });
    return Object.fromEntries(entries) as Keys;
  }

  /** A site may have had a password or an allowlist, so its port is not public. */
  #portsOfSites(spec: ServiceSpec): readonly Keys[] {
    const taken = this.#stack.Services.flatMap(({ Spec }) => Spec.EndpointSpec?.Ports ?? []).map(
      (each) => each.PublishedPort,
    );
    const routes = httpRoutes.of(modelOf(spec)) ?? [];
    return [...Map.groupBy(routes, ({ port }) => port)].map(([target, own]) => {
      let port = Math.max(firstSitePort - 1, ...this.sitePorts.values()) + 1;
      while (taken.includes(port)) port++;
      for (const { name, path } of own) this.sitePorts.set(`${name}${path}`, port);
      return { target, published: String(port), host_ip: "127.0.0.1" };
    });
  }

  /** Expands templates as for the first replica, where the reader would take them literally. */
  #plain(text: string, { Name = "", Labels }: ServiceSpec, isLiteral = false): string {
    if (!text.includes("{{") || !(this.#isDocker || isLiteral)) return text;
    const node = { id: "local", hostname: "localhost", architecture: "", os: "linux" };
    const task = { id: `${Name}.1`, name: `${Name}.1`, slot: "1" };
    return expandSource(text, { service: { id: Name, name: Name, labels: Labels ?? {} }, node, task }) ?? text;
  }

  #keyOf(name: string | undefined): string {
    return this.#stack.Services.find(({ Spec }) => Spec.Name === name)?.Key ?? name ?? "";
  }

  /** The service that a `pre_start` step precedes. */
  #ownerOf({ Spec }: ExportedService): ExportedService | undefined {
    const name = preStartOwnerOf(modelOf(Spec));
    return this.#stack.Services.find((each) => name !== undefined && each.Spec.Name === name);
  }

  #stepsOf(owner: ExportedService): readonly ExportedService[] {
    const steps = this.#stack.Services.filter((each) => this.#ownerOf(each) === owner);
    return steps.sort((a, b) => a.Key.localeCompare(b.Key, "en", { numeric: true }));
  }
}

/** A swarm starts every server again after a reboot. */
function restartOf(spec: ServiceSpec): string {
  const condition = spec.Labels?.[stoppedLabel] ? "any" : (spec.TaskTemplate.RestartPolicy?.Condition ?? "any");
  if (isJob(spec) || condition === "none") return "no";
  return condition === "any" ? "unless-stopped" : condition;
}

/** Drops what is absent or empty, and escapes `$`. A `Map` keeps all of its entries. */
function printable(value: unknown): unknown {
  if (typeof value === "string") return value.split("$").join("$$");
  if (value instanceof Map) return value.size > 0 ? Object.fromEntries(value) : undefined;
  if (Array.isArray(value)) return value.length > 0 ? value.map((each) => printable(each) ?? {}) : undefined;
  if (!isRecord(value)) return value ?? undefined;
  const entries = Object.entries(value).map(([key, each]) => [key, printable(each)] as const);
  const kept = entries.filter(([, each]) => each !== undefined);
  return kept.length > 0 ? Object.fromEntries(kept) : undefined;
}
