// Chooses the secrets and configs to send to one node. They are sent only along with a task that should run there, and
// consecutive tasks share one copy.

import type { AssignedPayload, PayloadDelivery } from "../../gen/skep/v1/dispatcher.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";
import { isOnNode, isWanted, payloadUses, usesPayloads } from "../../model/index.ts";
import { taskSpecOf, type View } from "../../store/index.ts";

export class PayloadDeliveries {
  /** The ids of the *payloads* (secrets and configs) that were sent. The node keeps them until the last part. */
  readonly #sent = new Set<string>();
  /** The payloads for the next message. A long list of tasks is sent in several such *parts*. */
  #part: AssignedPayload[] = [];
  #bytes = 0;

  /**
   * Adds the task's payloads until they fill `roomBytes`. False: some must follow in the next part, and the task after
   * them. A removed payload is left out, so the agent rejects the task.
   */
  add(view: View, task: Task, roomBytes: number): boolean {
    const container = taskSpecOf(view, task).task?.container;
    if (!usesPayloads(container) || !isWanted(task) || !isOnNode(task)) return true;
    for (const { kind, id } of payloadUses(container)) {
      const spec = view.table(kind).get(id)?.spec;
      if (spec === undefined || this.#sent.has(id)) continue;
      if (this.#bytes >= roomBytes) return false;
      this.#sent.add(id);
      this.#part.push({ id, data: spec.data, isTemplate: spec.templating !== undefined });
      this.#bytes += spec.data.length;
    }
    return true;
  }

  /** Ends the current part. `last`: no more tasks wait to be sent. */
  take(last: boolean): PayloadDelivery | undefined {
    const payloads = this.#part;
    // The last part is delivered even without payloads, so that the node drops those of the earlier parts.
    if (last ? this.#sent.size === 0 : payloads.length === 0) return undefined;
    this.#part = [];
    this.#bytes = 0;
    if (last) this.#sent.clear();
    return { payloads, last };
  }
}
