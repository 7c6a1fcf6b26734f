// A stack is not a stored object. It is the set of objects that have its name in a label.

export { stackLabel } from "../model/index.js";

/** The image of a service as its Compose file names it. */
export const stackImageLabel = "com.docker.stack.image";

export const composeProjectLabel = "com.docker.compose.project";
export const composeServiceLabel = "com.docker.compose.service";
/** A container label with the `container_name` of its Compose file, or empty. The two above may come from an image. */
export const containerNameLabel = "skep.stack.container-name";

/** The name that Docker Compose would give the container. Undefined: it is not in a Compose project. */
export function containerNameOf(
  labels: Readonly<Record<string, string>> | null | undefined,
  slot: number,
): string | undefined {
  const { [composeProjectLabel]: project, [composeServiceLabel]: service, [containerNameLabel]: own } = labels ?? {};
  if (project === undefined || service === undefined || own === undefined) return undefined;
  return own !== "" && slot <= 1 ? own : `${project}-${service}-${Math.max(1, slot)}`;
}

/** Whether a container's name is prefixed with the stack's name, as in `shop-db` or `shop_db`. */
export function startsWithStack(name: string, stack = ""): boolean {
  return stack !== "" && name.startsWith(stack) && /^([-_.]|$)/.test(name.slice(stack.length));
}

/** One node in the response of `/skep/v1/stacks/{name}/volumes/prune`. */
export interface NodeVolumesReport {
  readonly NodeID: string;
  readonly Hostname: string;
  readonly VolumesDeleted: readonly string[];
  readonly Errors: readonly string[];
  /** Volumes that the stack has used and that stay, each with its reason. */
  readonly Warnings?: readonly string[];
}
