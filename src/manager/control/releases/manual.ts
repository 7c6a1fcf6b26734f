// Records the manual changes that a comparison with the last release cannot show, so that no automatic deploy undoes them.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { StackRecord } from "../../../gen/skep/v1/releases.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { autoscalingOf, replicasOf, stackOf, withReplicas } from "../../../model/index.ts";
import type { Transaction, View } from "../../../store/index.ts";

/**
 * Returns the spec to store, and the service's next `scaledFrom`. An automatic deploy keeps a user's replicas until the
 * Compose file asks for a new number.
 */
export function withManualScale(
  view: View,
  { scaledFrom }: Service,
  current: ServiceSpec,
  spec: ServiceSpec,
  isDeploy: boolean,
): { readonly spec: ServiceSpec; readonly scaledFrom?: number } {
  const stack = stackOf(spec);
  const replicas = replicasOf(current);
  // Only a replicated service without autoscaling, in a stack that gets automatic deploys, keeps a manual scale.
  if (replicas === undefined || autoscalingOf(spec) || !automaticStack(view, stack)) return { spec };
  // `scaledFrom` is the number of replicas before a user scaled the service. For example, the file says 2 and a user
  // scales to 5: `deployed` is 2, and automatic deploys keep 5 for as long as the file says 2.
  const deployed = scaledFrom ?? replicas;
  if (!isDeploy) return deployed === replicasOf(spec) ? { spec } : { spec, scaledFrom: deployed };
  const isKept = isAutomaticRun(view, stack) && deployed === replicasOf(spec) && deployed !== replicas;
  return isKept ? { spec: withReplicas(spec, replicas), scaledFrom: deployed } : { spec };
}

/** The user to record for a manual change of the stack. Undefined: the stack gets no automatic deploys. */
export function manualAuthor(tx: Transaction, stack: string | undefined): string | undefined {
  return automaticStack(tx, stack) && (tx.author || "someone");
}

/** Records who removed a service, because the releases are deleted with the stack. */
export function noteRemoval(tx: Transaction, stack: string | undefined): void {
  setRemovedBy(tx, stack, isAutomaticRun(tx, stack) ? undefined : manualAuthor(tx, stack));
}

export function setRemovedBy(tx: Transaction, stack: string | undefined, removedBy: string | undefined): void {
  const row = tx.table("stack").get(stack ?? "");
  if (row && row.removedBy !== removedBy) tx.put("stack", { ...row, removedBy });
}

export function setHoldReason(tx: Transaction, stack: string, holdReason: string | undefined): void {
  const row = automaticStack(tx, stack);
  if (row && row.holdReason !== holdReason) tx.put("stack", { ...row, holdReason });
}

/** Whether a deploy with `--auto`, as from a CI job, holds the stack's lock. */
export function isAutomaticRun(view: View, stack: string | undefined): boolean {
  return view.table("stackLock").get(stack ?? "")?.origin?.auto !== undefined;
}

/** The stack's row, if it gets automatic deploys. Previews are disposable, so a push always overwrites them. */
function automaticStack(view: View, stack: string | undefined): StackRecord | undefined {
  const row = view.table("stack").get(stack ?? "");
  return row?.preview || row?.auto?.isOfPreview ? undefined : row;
}
