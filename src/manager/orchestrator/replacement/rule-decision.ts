// The type of the decision that a rule in rules.ts returns for a task, such as to wait or to stop it.

import type { Task } from "../../../gen/skep/v1/objects.ts";
import type { Decision } from "../action.ts";

/** Any kind may also have a `step`, with further writes to make along with it, and a time to decide again. */
export type RuleDecision = Partial<Decision> &
  (
    | { readonly kind: "wait" }
    /**
     * The task keeps running, and its replacement, the *candidate*, is created with these fields if there is none yet.
     */
    | { readonly kind: "begin"; readonly candidate?: Partial<Task> }
    /** The task stops now, and a replacement is created if there is none yet. Users see `reason` with the task. */
    | { readonly kind: "replace"; readonly reason?: string }
    /** These tasks stop, and the slot needs no other. */
    | { readonly kind: "stop"; readonly tasks: readonly Task[] }
  );

export const wait: RuleDecision = { kind: "wait" };

export function stop(...tasks: readonly Task[]): RuleDecision {
  return { kind: "stop", tasks };
}
