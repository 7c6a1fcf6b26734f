// The API socket of a task: the label that gives it a role, and the mounts that reach an admin socket.

import { AccessRole, type Rights } from "../../gen/skep/v1/access.ts";
import { Mount, MountType, type ServiceSpec, type TaskSocket, type TaskSpec } from "../../gen/skep/v1/specs.ts";
import { defineLabel } from "../labels/label.ts";
import { oneOfWords } from "../labels/values.ts";
import { stackOf } from "./confinement/stacks.ts";
import { dockerSocketPath, dockerSocketPaths } from "./socket-paths.ts";

/** The usual places of the engine's socket and of Skep's socket. */
const adminSockets: readonly string[] = [...dockerSocketPaths, "/run/skep/skep.sock", "/var/run/skep/skep.sock"];
/** No host has this file. So an agent that does not know `TaskSpec.socket` rejects the task, with this path as the reason. */
const placeholderSource = "/proc/skep.socket needs a newer Skep on this node";

/** Part of each warning about an admin socket. */
export const adminSocketPhrase = "hold an admin socket";

export const socketRole = defineLabel({
  name: "skep.socket",
  grant: (role) => ({
    what: "the task's socket",
    grant: `socket=${/^(viewer|deployer)$/.test(role) ? role : "admin"}`,
  }),
  ...oneOfWords(["viewer", "deployer", "admin"] as const),
  default: `admin with a mount of ${dockerSocketPath}, otherwise no socket`,
  help: `Give the tasks an API socket with this role at ${dockerSocketPath}`,
  check(role, spec) {
    if (role === "deployer" && stackOf(spec) === undefined)
      return "can be deployer only in a stack, because the role is limited to the service's own stack";
    if (role === "admin" && !mountsOf(spec.task).some(isDockerSocket))
      return `can be admin only with a bind mount of ${dockerSocketPath}`;
    return undefined;
  },
});

export const socketCertificate = defineLabel({
  name: "skep.socket.certificate",
  grant: (name) => ({ what: "a socket that replaces a certificate", grant: `certificate=${name}` }),
  values: "the name of a secret",
  placeholder: "string",
  parse: (text) => (/^[a-zA-Z0-9][\w.-]{0,254}$/.test(text) ? text : undefined),
  default: "the socket cannot replace a site's certificate",
  help: "Secret with a site's TLS certificate that the tasks may renew through their API socket",
  needs: socketRole,
  check: (_, spec) => (socketRole.of(spec) === "deployer" ? undefined : `needs ${socketRole.name}=deployer`),
});

/** The socket that the label asks for. Undefined: the tasks get only their mounts. */
export function requestedSocket(spec: ServiceSpec): TaskSocket | undefined {
  const role = socketRole.of(spec);
  if (role === undefined || role === "admin") return undefined;
  // A deployer without a stack would control all stacks. An earlier release stored such a label unchecked.
  const deploysStack = role === "deployer" ? (stackOf(spec) ?? "") : "";
  const certificate = deploysStack === "" ? undefined : socketCertificate.of(spec);
  return { deploysStack, ...(certificate !== undefined && { certificate }) };
}

/** The rights of a task with this socket. They shrink at once when the service's `current` spec gives less. */
export function socketRights({ deploysStack, certificate }: TaskSocket, current: ServiceSpec): Rights {
  const now = current.task?.socket;
  // A current spec without such a socket keeps the old task's rights only if it asks for the stronger role admin.
  const stillDeploys = now ? now.deploysStack === deploysStack : socketRole.of(current) === "admin";
  const grants = certificate !== undefined && certificate === now?.certificate ? [`certificate=${certificate}`] : [];
  return deploysStack !== "" && stillDeploys
    ? { role: AccessRole.DEPLOYER, stacks: [deploysStack], grants }
    : viewerRights;
}

export const viewerRights: Rights = { role: AccessRole.VIEWER, stacks: [], grants: [] };

/** Whether the socket that the label asks for takes the place of this mount. Then the mount does not reach the host. */
export function isReplacedBySocket(spec: ServiceSpec, mount: Mount): boolean {
  return requestedSocket(spec) !== undefined && isDockerSocket(mount);
}

/** The spec for an agent. A task with a role has a placeholder at each place of its socket, and no mount of Docker's. */
export function withSocketPlaceholders(task: TaskSpec | undefined): TaskSpec | undefined {
  if (task?.socket === undefined || task.container === undefined) return task;
  const given = task.container.mounts;
  const targets = given.filter(isDockerSocket).map(({ target }) => target);
  if (targets.length === 0) targets.push(dockerSocketPath);
  const placeholders = targets.map((target) =>
    Mount.fromPartial({ type: MountType.BIND, source: placeholderSource, target, readOnly: true }),
  );
  const others = given.filter((mount) => !isDockerSocket(mount) && !targets.includes(cleanPath(mount.target)));
  return { ...task, container: { ...task.container, mounts: [...others, ...placeholders] } };
}

export function isSocketPlaceholder(source: string | undefined): boolean {
  return source === placeholderSource;
}

/** The paths of the host through which a task of this spec reaches the engine's socket or Skep's admin socket. */
export function adminSocketSources({ task }: ServiceSpec): readonly string[] {
  const sources = mountsOf(withSocketPlaceholders(task)).flatMap((mount) => hostPathOf(mount) ?? []);
  return [...new Set(sources.filter(reachesAdminSocket))];
}

/** Says how to take an admin socket away from the tasks of a service. `sources`: from `adminSocketSources`. */
export function adminSocketRemedy(sources: readonly string[]): string {
  const others = sources.filter((source) => !dockerSocketPaths.includes(source));
  const label = `the service label ${socketRole.name}=viewer`;
  return others.length === 0
    ? `If the tasks only need read access, add ${label}`
    : `Mount a narrower path than ${others.join(" and ")}. Tasks that only read the API need only ${label}`;
}

function reachesAdminSocket(path: string): boolean {
  const directory = path === "/" ? path : `${path}/`;
  return /\/(?:docker|skep)\.sock$/.test(path) || adminSockets.some((socket) => socket.startsWith(directory));
}

/** The local volume driver binds the directory in its option `device`. */
function hostPathOf({ type, source, volume }: Mount): string | undefined {
  if (type === MountType.BIND) return cleanPath(source);
  const { device, o = "" } = volume?.driver?.options ?? {};
  return device !== undefined && o.includes("bind") ? cleanPath(device) : undefined;
}

export function isDockerSocket({ type, source }: Mount): boolean {
  return type === MountType.BIND && dockerSocketPaths.includes(cleanPath(source));
}

/** Normalizes a path. The engine resolves `.`, `..` and repeated slashes in the same way. */
export function cleanPath(path: string): string {
  if (path.startsWith("/") && !/\/(\.|\/|$)/.test(path)) return path;
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}

function mountsOf(task: TaskSpec | undefined): readonly Mount[] {
  return task?.container?.mounts ?? [];
}
