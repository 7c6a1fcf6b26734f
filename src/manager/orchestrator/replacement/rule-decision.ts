// The type of the decision that a rule in rules.ts returns for a task, such as to wait or to stop it.

import type { Task } from "../../../gen/skep/v1/objects.ts";
import type { Decision } from "../action.ts";

/** `step`: what the cause writes besides, in the same step. */
export type RuleDecision = Partial<Decision> &
  (
    | { readonly kind: "wait" }
    /** The task stays, and a candidate with these fields is made if there is none yet. */
    | { readonly kind: "begin"; readonly candidate?: Partial<Task> }
    /** The task stops, and another one follows if there is none yet. Users see `reason` with the task. */
    | { readonly kind: "replace"; readonly reason?: string }
    /** These tasks stop, and the slot needs no other. */
    | { readonly kind: "stop"; readonly tasks: readonly Task[] }
  );

export const wait: RuleDecision = { kind: "wait" };

export function stop(...tasks: readonly Task[]): RuleDecision {
  return { kind: "stop", tasks };
}
