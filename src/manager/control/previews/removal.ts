// Removes one preview that has ended. Each attempt finds in the store what is left, so any leader can go on.

import { millis, SwarmError } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import type { Preview } from "../../../gen/skep/v1/releases.ts";
import {
  type NodeVolumes,
  nodeName,
  payloadKinds,
  payloadName,
  reaches,
  routeOfKey,
  routesOf,
  stackIn,
  stackOf,
  staleNodesOf,
} from "../../../model/index.ts";
import { releasesOf, revisionsByImage, specOf, type Transaction, type WriterModules } from "../../../store/index.ts";
import type { Control } from "../control.ts";
import { currentPayloads } from "../payloads/versions.ts";
import { lostLeadership } from "../requests/write.ts";
import { volumeUsers } from "../volumes/users.ts";
import { freePreviewName } from "./open.ts";
import { clearNode } from "./volumes.ts";

export interface RemovalModules extends WriterModules {
  readonly control: Pick<Control, "services" | "payloads" | "networks" | "requestId">;
  readonly volumes: NodeVolumes;
}

export interface Wait {
  readonly blocker: string;
  /** Tasks may take minutes to stop, and nothing is wrong. */
  readonly isForTasks: boolean;
}

export class PreviewRemoval {
  readonly #stack: string;
  readonly #modules: RemovalModules;
  /** The nodes that have nothing of the preview any more, each with its volumes that have the prefix. */
  readonly #cleared = new Map<string, readonly string[]>();

  constructor(stack: string, modules: RemovalModules) {
    this.#stack = stack;
    this.#modules = modules;
  }

  /** Resolves with undefined when the preview is gone. */
  async attempt(preview: Preview): Promise<Wait | undefined> {
    const refusals = await this.#removeServices();
    const tasks = this.#tasksLeft();
    if (tasks) return { blocker: tasks, isForTasks: true };
    const blockers = [...refusals, ...(await this.#removeObjects()), ...(await this.#removeVolumes(preview))];
    if (blockers.length > 0) return { blocker: [...new Set(blockers)].join(", and "), isForTasks: false };
    if (this.#revisionsLeft().length > 0) return { blocker: "its tasks have not been removed yet", isForTasks: true };
    await this.#modules.writer.update((tx) => this.#forget(tx));
    return undefined;
  }

  #isOwn(name: string, stack: string | undefined): boolean {
    return stack === this.#stack && name.startsWith(`${stack}_`);
  }

  async #removeServices(): Promise<readonly string[]> {
    const { store, writer, control } = this.#modules;
    // A release keeps the revisions of removed services.
    if (releasesOf(store, this.#stack).length > 0)
      await writer.update((tx) => releasesOf(tx, this.#stack).forEach(({ id }) => tx.delete("release", id)));
    const own = [...store.table("service").all()].filter((row) => this.#isOwn(row.name, stackOf(specOf(store, row))));
    return this.#removeEach(own, (requestId, id) => control.services.remove(requestId, id));
  }

  /** The specs of the preview's removed services. Each stays in the store until its last task is deleted. */
  #revisionsLeft() {
    const { store } = this.#modules;
    return [...store.table("revision").all()].filter(
      ({ serviceId, spec }) => stackOf(spec) === this.#stack && !store.table("service").get(serviceId),
    );
  }

  #tasksLeft(): string | undefined {
    const { store } = this.#modules;
    const node = this.#revisionsLeft()
      .flatMap(({ id }) => [...store.table("task").by("revision", id)])
      .map(({ nodeId }) => store.table("node").get(nodeId))
      .find((each) => each && each.status?.state !== NodeState.DOWN);
    return node && `a task on ${nodeName(node)} has not stopped`;
  }

  async #removeObjects(): Promise<readonly string[]> {
    const { store, control } = this.#modules;
    const refusals: string[] = [];
    for (const kind of payloadKinds) {
      const own = [...currentPayloads(store, kind)].filter((row) => this.#isOwn(payloadName(row), stackOf(row.spec)));
      refusals.push(...(await this.#removeEach(own, (requestId, id) => control.payloads.remove(requestId, kind, id))));
    }
    const own = [...store.table("network").all()].filter(
      (row) => !row.removedAt && this.#isOwn(row.name, stackIn(row.labels)),
    );
    return [...refusals, ...(await this.#removeEach(own, (requestId, id) => control.networks.remove(requestId, id)))];
  }

  /** Makes the requests of a user, so that an object stays while others use it. Resolves with the refusals. */
  async #removeEach(
    rows: readonly { readonly id: string }[],
    remove: (requestId: string, id: string) => Promise<unknown>,
  ): Promise<readonly string[]> {
    const refusals: string[] = [];
    for (const { id } of rows) {
      await remove(this.#modules.control.requestId(), id).catch((error: unknown) => {
        if (!(error instanceof SwarmError)) throw error;
        if (lostLeadership(error)) throw error.cause;
        if (error.kind !== "NotFound") refusals.push(error.message);
      });
    }
    return refusals;
  }

  async #removeVolumes(preview: Preview): Promise<readonly string[]> {
    const { store } = this.#modules;
    const own = [...store.table("volume").all()].filter((row) => this.#isOwn(row.id, row.stack ?? this.#stack));
    // A move may still make a copy on a node that has none now.
    const moving = own.find((row) => row.move && row.stack);
    if (moving) return [`the volume ${moving.id} is being moved`];
    // The nodes that have run the preview's tasks. Undefined: any node may have.
    const ran = store.table("stack").get(this.#stack)?.previewNodes?.ids;
    // A move or a restore puts a volume on a node without running a task there.
    const used = ran && new Set([...ran, ...own.flatMap((row) => [row.home, ...staleNodesOf(row)])]);
    const nodes = [...store.table("node").all()].filter(({ id, status }) => {
      // Two kinds of node that is not ready need not be waited for: one that the preview never used, and one that has
      // been away since before the preview was created.
      if (used?.has(id) === false && status?.state !== NodeState.READY) return false;
      const wasAlwaysAway =
        preview.unasked.includes(id) &&
        status?.state !== NodeState.READY &&
        millis(status?.since) < millis(preview.createdAt);
      return !wasAlwaysAway && !this.#cleared.has(id);
    });
    const blockers = await Promise.all(
      nodes.map(async (node) => {
        const result = await clearNode(node, this.#stack, preview, this.#modules);
        if ("blocker" in result) return result.blocker;
        this.#cleared.set(
          node.id,
          result.staying.filter((name) => name.startsWith(`${this.#stack}_`)),
        );
        return [];
      }),
    );
    return blockers.flat();
  }

  /** Deletes the rows that outlive an ordinary stack, and frees the name. Certificates stay for a reopened preview. */
  #forget(tx: Transaction): void {
    const stack = this.#stack;
    const row = tx.table("stack").get(stack);
    if (!row?.preview?.removal) return;
    const users = volumeUsers(tx);
    const staying = new Set([...this.#cleared.values()].flat());
    for (const { id, stack: owner = stack, move } of [...tx.table("volume").all()])
      if (this.#isOwn(id, owner) && !move && !users.has(id) && !staying.has(id)) tx.delete("volume", id);
    for (const { id } of [...tx.table("replicaCopies").all()])
      if (this.#isOwn(id, stack) && !users.has(id) && !staying.has(id)) tx.delete("replicaCopies", id);
    const named = revisionsByImage(tx);
    for (const image of [...tx.table("image").all()])
      if (image.stack === stack && !named.has(image.id)) tx.delete("image", image.id);
    if (tx.table("project").get(stack)) tx.delete("project", stack);
    forgetProtection(tx, stack);
    freePreviewName(tx, row);
  }
}

/**
 * Deletes the stack's access rules, such as a route's basic auth. A rule that also covers another service's route
 * passes to that service, so that a removal never leaves a route unprotected.
 */
export function forgetProtection(tx: Transaction, stack: string): void {
  for (const row of [...tx.table("protection").all()].filter((each) => each.stack === stack)) {
    const successor = [...tx.table("service").all()].find((service) =>
      routesOf(specOf(tx, service)).some((route) => reaches(routeOfKey(row.id), route)),
    );
    if (successor)
      tx.put("protection", { ...row, stack: stackOf(specOf(tx, successor)) ?? "", service: successor.name });
    else tx.delete("protection", row.id);
  }
}
