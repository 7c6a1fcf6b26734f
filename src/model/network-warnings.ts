// The warnings that a node reports about its overlay networks.

import { type Node, NodeState } from "../gen/skep/v1/objects.js";

/** The last report of a node that is down no longer counts. */
export function networkWarnings({ description, status }: Node): readonly string[] {
  return (status?.state !== NodeState.DOWN && description?.overlay?.warnings?.texts) || [];
}

export const notProbedText = "that was not tried yet";
export const noKernelText = "its engine is no Docker Engine";

/** Why a node lacks overlay networks although it should have them. The embedded engine has none by design. */
export function overlayFault({ description }: Node): string | undefined {
  const missing = description?.overlay?.missing ?? "";
  return ["", notProbedText, noKernelText].includes(missing) ? undefined : missing;
}
