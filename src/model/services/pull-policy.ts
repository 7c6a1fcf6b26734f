// The `pull_policy` of a Compose file, as far as the nodes need it. `skep stack deploy` stores it in a label of the
// service, so that a change of the policy replaces no task.

import { isStoredImage } from "../../base/index.ts";

/** `never`, `missing`, or `missing TIME` if a deploy looks the tag up again a while after that time. */
export const pullLabel = "skep.stack.pull";

/** `missing`: a node pulls only an image that it lacks. Undefined: a node pulls each tag. */
export function pullPolicyOf(
  labels: Readonly<Record<string, string>> | null | undefined,
  image: string,
): "missing" | "never" | undefined {
  const [word] = labels?.[pullLabel]?.split(" ") ?? [];
  if (word !== "missing" && word !== "never") return undefined;
  // A build reaches the nodes only by a pull.
  return isStoredImage(image) ? undefined : word;
}

/** An image that a service runs or mounts, or had before `compose down`. */
export interface UsedImage {
  /** Its name. */
  readonly Service: string;
  readonly Image: string;
}

/** What the tag of a `UsedImage` names on one node. */
export interface NodeTag {
  readonly Hostname: string;
  /** Empty: the node has no such tag from a user. Absent: the node did not tell. */
  readonly ImageID?: string;
  readonly Digests: readonly string[];
  /** Whether a user has moved the tag since the service got its image there. */
  readonly Moved: boolean;
}

/** `present`: a node has the image. `absent`: none has it. `unknown`: a node could not tell. */
export type ImagePresence = "present" | "absent" | "unknown";
