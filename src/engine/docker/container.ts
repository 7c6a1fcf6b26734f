// Turns the engine's JSON for containers and events into this area's types.

import { posix } from "node:path";
import { keptPathLabel } from "../../base/index.ts";
import type {
  Container,
  ContainerEndpoint,
  ContainerEvent,
  ContainerState,
  ContainerSummary,
  Health,
  PublishedPort,
} from "../engine.ts";
import { count, items, object, text, textMap } from "./json.ts";

/** Parses the body of `GET /containers/{id}/json`. */
export function parseContainer(value: unknown): Container {
  const json = object(value);
  const config = object(json["Config"]);
  const network = object(json["NetworkSettings"]);
  const createdMs = Date.parse(text(json["Created"]));
  return {
    id: text(json["Id"]),
    name: withoutSlash(text(json["Name"])),
    image: text(config["Image"]),
    labels: textMap(config["Labels"]),
    state: parseState(json["State"], config["Healthcheck"]),
    ...(createdMs > 0 && { createdMs }),
    ports: parsePorts(network["Ports"]),
    endpoints: Object.values(object(network["Networks"])).flatMap(parseEndpoint),
    ...lastFailedCheck(object(json["State"])["Health"]),
    ...lastCheck(object(json["State"])["Health"], config["Healthcheck"]),
    ...parseAnonymous(json),
    networks: Object.keys(object(network["Networks"])),
    networkMode: text(object(json["HostConfig"])["NetworkMode"]),
    volumes: items(json["Mounts"]).flatMap((mount) => text(object(mount)["Name"]) || []),
    ownerId: namespaceOwnerOf(json["HostConfig"]),
    ...parseRotation(object(object(json["HostConfig"])["LogConfig"])),
  };
}

/**
 * The least that the log holds once rotation has deleted lines: `max-size=10m` with `max-file=3` leaves two full files,
 * so 20 MB. 0 means unknown, as with other drivers, or nothing. It is absent if nothing rotates.
 */
function parseRotation(config: ReturnType<typeof object>): Pick<Container, "fullLogBytes"> {
  const options = textMap(config["Config"]);
  // The driver's units are decimal.
  const [, size, unit = ""] = /^([\d.]+) ?([kmg]?)/.exec(options["max-size"]?.toLowerCase() ?? "") ?? [];
  const fullLogBytes = Number(size) * 1000 ** ["", "k", "m", "g"].indexOf(unit) * (Number(options["max-file"]) - 1);
  const driver = text(config["Type"]) || "none";
  if (driver === "json-file") return size === undefined ? {} : { fullLogBytes: fullLogBytes || 0 };
  return driver === "none" ? {} : { fullLogBytes: 0 };
}

/** Returns the container that a HostConfig names in a mode such as `container:ID`. */
export function namespaceOwnerOf(hostConfig: unknown): string | undefined {
  const modes = ["NetworkMode", "PidMode", "IpcMode"].map((key) => text(object(hostConfig)[key]));
  return modes.find((mode) => mode.startsWith("container:"))?.slice("container:".length);
}

/** Finds the anonymous volumes. A volume is anonymous if the container's configuration does not name it, or only Skep does. */
function parseAnonymous(json: ReturnType<typeof object>): Pick<Container, "anonymous"> {
  const host = object(json["HostConfig"]);
  const all = items(host["Mounts"]).map(object);
  // Skep names an anonymous volume, and labels it, so that the next task can reuse it.
  const kept = all.filter((mount) => keptPathLabel in object(object(mount["VolumeOptions"])["Labels"]));
  const named = all.filter((mount) => text(mount["Source"]) !== "" && !kept.includes(mount));
  const sources = [
    ...named.map((mount) => mount["Source"]),
    ...items(host["Binds"]).map((bind) => text(bind).split(":")[0]),
  ];
  const directories = named.map((mount) => text(mount["Target"]).replace(/\/*$/, "/"));
  const declared = Object.keys(object(object(json["Config"])["Volumes"])).map((path) => posix.resolve("/", path));
  const mounts = items(json["Mounts"])
    .map(object)
    .filter((mount) => mount["Type"] === "volume" && mount["RW"] === true && !sources.includes(mount["Name"]))
    .map((mount) => ({ name: text(mount["Name"]), path: text(mount["Destination"]), directory: text(mount["Source"]) }))
    .map((mount) => ({
      ...mount,
      isNested: directories.some((directory) => mount.path.startsWith(directory)),
      isKept: kept.some(({ Source }) => Source === mount.name),
      isDeclared: declared.includes(mount.path),
    }));
  if (mounts.length === 0) return {};
  const msOf = (time: unknown): number => Date.parse(text(time)) || 0;
  return {
    anonymous: { mounts, createdMs: msOf(json["Created"]), startedMs: msOf(object(json["State"])["StartedAt"]) },
  };
}

/** The engine's limit, with room for its mark of a cut. */
const checkOutputMax = 4_100;
/** 128 + SIGKILL */
const sigkillExitCode = 137;

/** A check that died with its container has no output. Then the failed check before it says more. */
function lastFailedCheck(health: unknown): Pick<Container, "failedCheck"> {
  const checks = items(object(health)["Log"])
    .map(object)
    .map((check) => ({
      exitCode: Math.trunc(Number(check["ExitCode"])) || 0,
      output: text(check["Output"]).slice(0, checkOutputMax),
    }));
  // Only the checks after the last successful one count.
  const failed = checks.slice(checks.findLastIndex(({ exitCode }) => exitCode === 0) + 1);
  const failedCheck = failed.findLast(({ exitCode, output }) => exitCode !== sigkillExitCode || output !== "");
  return failedCheck === undefined ? {} : { failedCheck };
}

const intervalDefaultMs = 30_000;

function lastCheck(health: unknown, healthcheck: unknown): Pick<Container, "lastCheck"> {
  const endMs = Date.parse(text(object(items(object(health)["Log"]).at(-1))["End"]));
  if (Number.isNaN(endMs)) return {};
  return { lastCheck: { endMs, intervalMs: count(object(healthcheck)["Interval"]) / 1e6 || intervalDefaultMs } };
}

/** An element of `GET /containers/json`. */
export function parseContainerSummary(value: unknown): ContainerSummary {
  const json = object(value);
  const sources = (isWritable: boolean): readonly string[] =>
    items(json["Mounts"])
      .map(object)
      .filter((mount) => (mount["RW"] === true) === isWritable && ["volume", "bind"].includes(text(mount["Type"])))
      .map((mount) => text(mount[mount["Type"] === "volume" ? "Name" : "Source"]));
  const readable = sources(false);
  return {
    id: text(json["Id"]),
    name: withoutSlash(text(items(json["Names"])[0])),
    labels: textMap(json["Labels"]),
    state: text(json["State"]),
    writable: sources(true),
    ...(readable.length > 0 && { readable }),
  };
}

const deletedKind = 2;

/** The engine's list of changes also has their parent directories, and the mount points that it has created. */
export function parseWrittenFiles(changes: unknown, inspected: unknown): readonly string[] {
  const all = items(changes).map(object);
  const { Mounts, HostConfig } = object(inspected);
  const skipped = new Set([
    ...all.map(({ Path }) => posix.dirname(text(Path))),
    ...items(Mounts).map((mount) => text(object(mount)["Destination"])),
    ...Object.keys(object(object(HostConfig)["Tmpfs"])),
  ]);
  return all.flatMap(({ Kind, Path }) => (Kind === deletedKind || skipped.has(text(Path)) ? [] : text(Path)));
}

function withoutSlash(name: string): string {
  return name.replace(/^\//, "");
}

function parseState(value: unknown, healthcheck: unknown): ContainerState {
  const json = object(value);
  const kind = text(json["Status"]);
  switch (kind) {
    case "running":
    case "paused":
      return {
        kind,
        pid: count(json["Pid"]),
        startedAt: text(json["StartedAt"]),
        health: parseHealth(json["Health"], healthcheck),
      };
    case "exited":
    case "dead":
      return {
        kind,
        exitCode: count(json["ExitCode"]),
        oomKilled: json["OOMKilled"] === true,
        error: text(json["Error"]),
      };
    case "restarting":
    case "removing":
      return { kind };
    default:
      return { kind: "created" };
  }
}

const healthStatuses: readonly string[] = ["starting", "healthy", "unhealthy"] satisfies Health[];

const retriesDefault = 3;

/** The engine calls a container unhealthy from a pause until its next good check, without a failed check (moby#46203). */
function parseHealth(value: unknown, healthcheck: unknown): Health {
  const { Status, FailingStreak } = object(value);
  const status = text(Status);
  const retries = count(object(healthcheck)["Retries"]) || retriesDefault;
  if (status === "unhealthy" && typeof FailingStreak === "number" && FailingStreak < retries) return "unchecked";
  return healthStatuses.includes(status) ? (status as Health) : "none";
}

/**
 * `{"80/tcp": [{HostIp, HostPort}] | null}`. An engine publishes a port on 0.0.0.0 and on [::]. Engine 20.10 on some
 * kernels chooses two different free ports for them. Then the IPv4 port counts.
 */
function parsePorts(value: unknown): PublishedPort[] {
  return Object.entries(object(value)).flatMap(([target, bindings]) => {
    const match = /^(\d+)\/(tcp|udp|sctp)$/.exec(target);
    if (!match) return [];
    const all = items(bindings)
      .map(object)
      .map((binding) => ({ ip: text(binding["HostIp"]), port: Number(text(binding["HostPort"])) }));
    const isOverIpv4 = all.some(({ ip }) => anyIpv4.includes(ip));
    const counted = all.filter(({ ip, port }) => port > 0 && !(isOverIpv4 && ip === "::"));
    return [...new Map(counted.map(({ ip, port }) => [port, ip]))].map(([publishedPort, ip]) => ({
      protocol: match[2] as PublishedPort["protocol"],
      targetPort: Number(match[1]),
      publishedPort,
      ...(ip !== "::" && !anyIpv4.includes(ip) && { hostIp: ip }),
    }));
  });
}

const anyIpv4 = ["", "0.0.0.0"];

/** Includes a requested address even while the container does not run. */
function parseEndpoint(value: unknown): ContainerEndpoint[] {
  const json = object(value);
  const ip = text(object(json["IPAMConfig"])["IPv4Address"]);
  return ip === "" ? [] : [{ ip, mac: text(json["MacAddress"]) }];
}

/** The events that the engine should send. Probes of healthchecks (`exec_*`) are left out. */
export const eventNames = [
  "create",
  "start",
  "kill",
  "die",
  "destroy",
  "oom",
  "health_status",
  "pause",
  "unpause",
  "rename",
];

const passthroughActions: readonly string[] = ["create", "start", "kill", "die", "destroy", "oom"];

/** One event of `GET /events`; undefined if it is not about a container. */
export function parseEvent(value: unknown): ContainerEvent | undefined {
  const json = object(value);
  const actor = object(json["Actor"]);
  const containerId = text(actor["ID"]);
  if (json["Type"] !== "container" || containerId === "") return undefined;
  return { containerId, action: parseAction(text(json["Action"])), labels: textMap(actor["Attributes"]) };
}

export function parseAction(action: string): ContainerEvent["action"] {
  if (action.startsWith("health_status") || action === "unpause") return "health";
  return passthroughActions.includes(action) ? (action as ContainerEvent["action"]) : "other";
}
