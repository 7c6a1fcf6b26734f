// The grants of a deployer. Each grant allows one kind of access that the role lacks.

import { portMax, SwarmError, truncate } from "../../../base/index.ts";
import { previewsMax } from "../../previews.ts";
import { siteName } from "../../sites/routes.ts";
import { dockerSocketPaths } from "../socket-paths.ts";

interface GrantKind {
  /** As a user writes it. */
  readonly usage: string;
  /** One line without a full stop. */
  readonly help: string;
  /** The text after `=`. Absent: the grant takes no value. */
  readonly accepts?: (value: string) => boolean;
  /** Whether the grant lets its holder become root on a host. */
  readonly isRoot: (value: string) => boolean;
}

const always = (): boolean => true;
const never = (): boolean => false;
const matching = (pattern: RegExp) => (value: string) => pattern.test(value);
const isName = matching(/^[a-zA-Z0-9][\w.-]*$/);

/** Each role includes the roles before it. */
const socketRoles = ["viewer", "deployer", "admin"];
/** They act only on the container's own processes and namespaces. */
const containedCapabilities = ["IPC_LOCK", "NET_ADMIN", "SYS_NICE"];
/** A host's programs, keys and sockets are in these directories. */
const systemPath =
  /^\/(?:$|(?:bin|boot|dev|etc|home|lib\w*|proc|root|run|sbin|sys|usr)(?:\/|$)|var(?:$|\/(?:lib|run|spool)(?:\/|$)))/;

const kinds = {
  bind: {
    usage: "bind=PATH[:ro]",
    help: "Bind mounts of exactly this path, or of any path with bind=*",
    accepts: (value) => isCleanPath(pathOf(value)) || pathOf(value) === "*",
    isRoot: (value) => pathOf(value) === "*" || systemPath.test(pathOf(value)) || pathOf(value).endsWith(".sock"),
  },
  "volume-options": {
    usage: "volume-options",
    help: "Volume drivers and their options, and unusual options of tmpfs",
    isRoot: always,
  },
  socket: {
    usage: "socket=viewer|deployer|admin",
    help: "An API socket for tasks with this role or a lower role; docker.sock is admin",
    accepts: (value) => socketRoles.includes(value),
    isRoot: (value) => value === "admin",
  },
  "host-network": { usage: "host-network", help: "The host network", isRoot: always },
  "network-options": {
    usage: "network-options",
    help: "Networks with a driver other than overlay, custom subnets or driver options",
    isRoot: always,
  },
  port: {
    usage: "port=NUMBER",
    help: "Publish a port that the swarm itself uses, or a port below 1024 other than 80 and 443",
    accepts: (value) => /^[1-9]\d*$/.test(value) && Number(value) <= portMax,
    isRoot: never,
  },
  devices: { usage: "devices", help: "Host devices", isRoot: always },
  gpus: { usage: "gpus", help: "GPUs", isRoot: never },
  "cap-add": {
    usage: "cap-add=NAME",
    help: "A capability beyond Docker's defaults, such as NET_ADMIN, or ALL",
    accepts: matching(/^(?!CAP_)[A-Z][A-Z_]*$/),
    isRoot: (value) => !containedCapabilities.includes(value),
  },
  privileged: {
    usage: "privileged",
    help: "Privileged mode, security options, the host's PID and IPC namespaces, a negative OOM score",
    isRoot: always,
  },
  "log-driver": {
    usage: "log-driver=NAME",
    help: "A log driver other than json-file, local and none, with any options",
    accepts: matching(/^[a-zA-Z0-9][\w./:-]*$/),
    isRoot: (value) => value !== "journald",
  },
  prometheus: {
    usage: "prometheus=URL",
    help: "Autoscale on Prometheus queries that the leader sends to this server",
    accepts: (value) => /^https?:\/\/[^\s@?#]+$/.test(value) && URL.canParse(value),
    isRoot: never,
  },
  site: {
    usage: "site=NAME",
    help: "A site with this name; *.example.com covers all its subdomains, and * all names",
    accepts: (value) => value === "*" || siteName(value) === value,
    isRoot: never,
  },
  certificate: {
    usage: "certificate=NAME",
    help: "Replace this secret in your stacks while other stacks' sites use it as their certificate",
    accepts: isName,
    isRoot: never,
  },
  previews: {
    usage: "previews=NUMBER",
    help: `Maximum number of concurrent previews per pattern, up to ${previewsMax}`,
    accepts: (value) => /^[1-9]\d*$/.test(value) && Number(value) <= previewsMax,
    isRoot: never,
  },
  logs: { usage: "logs", help: "For a viewer: the logs of its stacks' services and sites", isRoot: never },
  network: { usage: "network=NAME", help: "Join a network outside your stacks", accepts: isName, isRoot: never },
  volume: { usage: "volume=NAME", help: "Mount a volume outside your stacks", accepts: isName, isRoot: never },
  secret: { usage: "secret=NAME", help: "Use a secret outside your stacks", accepts: isName, isRoot: never },
  config: { usage: "config=NAME", help: "Use a config outside your stacks", accepts: isName, isRoot: never },
} as const satisfies Record<string, GrantKind>;

type GrantName = keyof typeof kinds;

/** As it is stored: `privileged`, `bind=/srv/shop:ro`. */
export type Grant = GrantName | `${GrantName}=${string}`;

export const grantKinds: ReadonlyMap<string, GrantKind> = new Map(Object.entries(kinds));

const grantsMax = 100;
const grantLengthMax = 512;

/** @throws SwarmError InvalidArgument that names the first wrong grant, and the right form */
export function validateGrants(grants: readonly string[]): void {
  if (grants.length > grantsMax)
    throw new SwarmError("InvalidArgument", `${grants.length} grants are given, but the limit is ${grantsMax}`);
  for (const grant of grants) {
    const fault = faultOf(grant, grants);
    if (fault)
      throw new SwarmError("InvalidArgument", `invalid grant ${JSON.stringify(truncate(grant, 80))}: ${fault}`);
  }
}

function faultOf(grant: string, all: readonly string[]): string | undefined {
  if (grant.length > grantLengthMax) return `a grant can have at most ${grantLengthMax} characters`;
  const [name, value] = split(grant);
  const kind = grantKinds.get(name);
  if (kind === undefined) return `use ${[...grantKinds.values()].map(({ usage }) => usage).join(", ")}`;
  // The value is missing although this kind needs one, or the kind does not accept it.
  if (value === undefined ? kind.accepts : !kind.accepts?.(value)) return `use ${kind.usage} (${kind.help})`;
  return name === "bind" ? bindFault(pathOf(value ?? ""), all) : undefined;
}

/** Why a path cannot be granted. It must not lie in a writable path, because an engine follows symbolic links. */
function bindFault(path: string, all: readonly string[]): string | undefined {
  if (dockerSocketPaths.includes(path)) return "use socket=viewer, socket=deployer or socket=admin";
  const outer = all.find((other) => other.startsWith("bind=/") && `bind=${path}`.startsWith(`${other}/`));
  return outer && `a task with ${outer} could replace this path with a symlink to any other path`;
}

/** The grants among these that let their holder become root on a host. */
export function rootGrants(grants: readonly string[]): readonly string[] {
  return grants.filter((grant) => {
    const [name, value = ""] = split(grant);
    return grantKinds.get(name)?.isRoot(value);
  });
}

/** Whether one of the grants is the needed grant, or includes it. */
export function isGranted(grants: readonly string[], needed: Grant): boolean {
  return [needed, ...widerGrants(needed)].some((grant) => grants.includes(grant));
}

function widerGrants(needed: Grant): readonly string[] {
  const [name, value = ""] = split(needed);
  if (name === "cap-add") return ["cap-add=ALL"];
  if (name === "socket") return socketRoles.slice(socketRoles.indexOf(value)).map((role) => `socket=${role}`);
  // `site=a.example.com` is covered by `site=*.example.com`, `site=*.com` and `site=*`.
  if (name === "site")
    return value.split(".").map((_, at, labels) => `site=${["*", ...labels.slice(at + 1)].join(".")}`);
  if (name !== "bind") return [];
  return value.endsWith(":ro") ? [`bind=${pathOf(value)}`, "bind=*:ro", "bind=*"] : ["bind=*"];
}

/** An absolute path without `.`, `..`, a template, a colon or a slash too many. */
export function isCleanPath(path: string): boolean {
  return path === "/" || /^(?:\/(?!\.\.?(?:\/|$))[^/:{*\p{Cc}]+)+$/u.test(path);
}

function pathOf(value: string): string {
  return value.replace(/:ro$/, "");
}

function split(grant: string): readonly [name: string, value: string | undefined] {
  const at = grant.indexOf("=");
  return at < 0 ? [grant, undefined] : [grant.slice(0, at), grant.slice(at + 1)];
}
