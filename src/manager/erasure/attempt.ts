// One attempt at an erasure. Each step finds in the store what is left, so a kill at any point loses nothing.

import { messageOf, millis, SwarmError } from "../../base/index.ts";
import type { EraseAnswer, Erasure, StackParts } from "../../gen/skep/v1/erasure.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { Project } from "../../gen/skep/v1/projects.ts";
import {
  deepEqual,
  isOrBecomesManager,
  isResponsive,
  type NodeCaller,
  nodeName,
  type Unanswered,
} from "../../model/index.ts";
import {
  isBeingErased,
  isLeadershipLost,
  type LoopModules,
  requestStateRun,
  type Transaction,
  type View,
} from "../../store/index.ts";
import type { StackBackups } from "../backups/index.ts";
import { type Control, forgetProtection, lostLeadership } from "../control/index.ts";
import { partsOf, SparedData, servicesOf, sparedImagesOf } from "./parts.ts";
import {
  awaitsOtherLoops,
  certificatesOf,
  dataRowsOf,
  historyRowsOf,
  objectsOf,
  type RowKey,
  revokeAccess,
} from "./rows.ts";

/** @limit Stacks: time that a node may take to erase its files of a stack, before it is asked again */
const nodeMs = 10 * 60_000;
const rowsPerWrite = 500;

export interface AttemptModules extends LoopModules {
  readonly control: Pick<Control, "services" | "payloads" | "networks" | "requestId">;
  readonly calls: NodeCaller;
  readonly stackBackups: StackBackups;
}

export interface Outcome {
  /** Empty: only nodes that are down are left, if the row still exists. */
  readonly errors: readonly string[];
  /** The attempt only waits for tasks, a move or a standby to end. That may take minutes, and nothing is wrong. */
  readonly isForTasks?: boolean;
}

/**
 * An *erasure* deletes all that the swarm has of a stack. Its row lists the stack's `parts`, and the nodes still to
 * ask.
 */
export class Attempt {
  readonly #stack: string;
  readonly #modules: AttemptModules;
  readonly #signal: AbortSignal;
  readonly #errors: string[] = [];

  constructor(stack: string, modules: AttemptModules, signal: AbortSignal) {
    this.#stack = stack;
    this.#modules = modules;
    this.#signal = signal;
  }

  async run(): Promise<Outcome> {
    const { store, writer, control } = this.#modules;
    const stack = this.#stack;
    await this.#change((row, view) => ({ parts: partsOf(view, stack, row.parts) }));
    // A release keeps the revisions of removed services.
    await this.#deleteRows((view) => [...view.table("release").by("stack", stack)].map(({ id }) => ["release", id]));
    for (const { id } of servicesOf(store, stack)) await this.#try(control.services.remove(control.requestId(), id));
    if (this.#errors.length > 0) return { errors: this.#errors };
    const busy = this.#busyText();
    if (busy) return { errors: [busy], isForTasks: true };
    await this.#change((row, view) => ({ parts: partsOf(view, stack, row.parts) }));
    await this.#deleteRows(dataRowsOf);
    const standby = this.#standbyText();
    if (standby) this.#errors.push(standby);
    else await this.#eraseOnNodes();
    await this.#eraseBackups();
    await this.#removeObjects();
    await this.#deleteRows(historyRowsOf);
    await writer.update((tx) => this.#finish(tx));
    return { errors: this.#errors, ...(standby && this.#errors.length === 1 && { isForTasks: true }) };
  }

  get #row(): Erasure | undefined {
    return this.#modules.store.table("erasure").get(this.#stack);
  }

  #busyText(): string | undefined {
    const { store } = this.#modules;
    const node = [...store.table("revision").by("stack", this.#stack)]
      .flatMap(({ id }) => [...store.table("task").by("revision", id)])
      .map(({ nodeId }) => store.table("node").get(nodeId))
      .find((each) => each && !isDown(each));
    if (node) return `a task on ${nodeName(node)} has not stopped`;
    // A move may still make a copy on a node that has none now.
    const rows = this.#row?.parts ? dataRowsOf(store, this.#stack, this.#row.parts) : [];
    const [, moving] = rows.find(([table, id]) => table === "volume" && store.table(table).get(id)?.move) ?? [];
    return moving && `${moving} is being moved or restored`;
  }

  /** A copy that is under way would outlast the nodes' own erasure. So the loop of the standbys ends them first. */
  #standbyText(): string | undefined {
    const { store } = this.#modules;
    for (const row of store.table("standby").all()) {
      if (!isBeingErased(store, row, this.#stack)) continue;
      const holder = [row.home, row.nodeId, ...row.former].map((id) => store.table("node").get(id)).find(isResponsive);
      // While the row has a home, its fault is about the copying.
      const reason = row.home === "" && row.fault !== "" ? `: ${row.fault}` : "";
      if (holder) return `${nodeName(holder)} has not deleted its standby's snapshots${reason}`;
    }
    return undefined;
  }

  async #eraseOnNodes(): Promise<void> {
    const { store } = this.#modules;
    const { parts, nodeIds = [], meta } = this.#row ?? {};
    const up = [...store.table("node").all()].filter((node) => !isDown(node));
    if (parts === undefined || !up.some(({ id }) => nodeIds.includes(id))) return;
    // All managers are asked again, because one that returns may have passed the stack's resource usage on to them.
    const asked = up.filter((node) => nodeIds.includes(node.id) || isOrBecomesManager(node));
    const ask = askerOf(this.#stack, parts, String(millis(meta?.createdAt)), this.#modules);
    const failed = await Promise.all(
      asked.map(async (node) => {
        const answer = await ask(node, { withinMs: nodeMs, signal: this.#signal });
        const errors = "kind" in answer ? [answer.message] : answer.errors;
        this.#errors.push(...errors.map((text) => `${nodeName(node)}: ${text}`));
        return errors.length > 0 ? node.id : [];
      }),
    );
    const unasked = nodeIds.filter((id) => !asked.some((node) => node.id === id));
    await this.#change(() => ({ nodeIds: [...unasked, ...failed.flat()] }));
  }

  async #eraseBackups(): Promise<void> {
    const { store, stackBackups } = this.#modules;
    const { parts, hasErasedBackups } = this.#row ?? {};
    if (parts === undefined || hasErasedBackups) return;
    const spared = new SparedData(store, this.#stack, parts);
    const ids = parts.backups.filter((id) => !spared.reasonFor(id));
    if (await this.#try(stackBackups.erase(this.#stack, ids, this.#signal), "backups: "))
      await this.#change(() => ({ hasErasedBackups: true }));
  }

  /** Makes the requests of a user, so that an object stays while a container or a setting uses it. */
  async #removeObjects(): Promise<void> {
    const { store, control } = this.#modules;
    for (const { kind, id, reason } of objectsOf(store, this.#stack)) {
      if (reason) continue;
      const requestId = control.requestId();
      await this.#try(
        kind === "network" ? control.networks.remove(requestId, id) : control.payloads.remove(requestId, kind, id),
      );
    }
  }

  /**
   * Revokes access to the stack, and ends the erasure by deleting its row once no error, node or other loop is left.
   */
  #finish(tx: Transaction): void {
    const stack = this.#stack;
    const row = tx.table("erasure").get(stack);
    if (!row?.parts) return;
    revokeAccess(tx, stack);
    forgetProtection(tx, stack);
    if (this.#errors.length > 0 || row.nodeIds.some((id) => tx.table("node").get(id))) return;
    if (awaitsOtherLoops(tx, stack, row.parts)) this.#errors.push("its old specs and secrets are not deleted yet");
    for (const { id } of certificatesOf(tx, stack, row.parts))
      this.#errors.push(`the DNS record for ${id} is not deleted yet`);
    if (this.#errors.length > 0) return;
    // The journal may have got entries since the last deletion.
    for (const [table, id] of historyRowsOf(tx, stack, row.parts)) tx.delete(table, id);
    // An external volume may have the stack's label, and a later removal must still spare it.
    const { externalVolumes = [] } = tx.table("project").get(stack) ?? {};
    if (externalVolumes.length > 0) tx.put("project", Project.fromPartial({ id: stack, externalVolumes }));
    else if (tx.table("project").get(stack)) tx.delete("project", stack);
    tx.delete("erasure", stack);
    if (tx.cluster?.backups) requestStateRun(tx);
  }

  async #deleteRows(find: (view: View, stack: string, parts: StackParts) => readonly RowKey[]): Promise<void> {
    const { store, writer } = this.#modules;
    const parts = this.#row?.parts;
    const next = (view: View) => (parts ? find(view, this.#stack, parts).slice(0, rowsPerWrite) : []);
    while (next(store).length > 0) await writer.update((tx) => next(tx).forEach(([table, id]) => tx.delete(table, id)));
  }

  #change(change: (row: Erasure, view: View) => Partial<Erasure>): Promise<void> {
    return this.#modules.writer.update((tx) => {
      const row = tx.table("erasure").get(this.#stack);
      const next = row && { ...row, ...change(row, tx) };
      if (next && !deepEqual(next, row)) tx.put("erasure", next);
    });
  }

  /** Resolves with whether the step has succeeded, and notes its error. */
  async #try(step: Promise<unknown>, prefix = ""): Promise<boolean> {
    try {
      await step;
      return true;
    } catch (error) {
      if (!(error instanceof SwarmError) || isLeadershipLost(error) || this.#signal.aborted) throw error;
      if (lostLeadership(error)) throw error.cause;
      // An object may be gone already, since removing a service also removes its one-off runs. Only the backups, which
      // pass a prefix, treat NotFound as an error.
      if (prefix || error.kind !== "NotFound") this.#errors.push(prefix + messageOf(error));
      return false;
    }
  }
}

/** Returns a function that sends the request to a node. An empty `erasureKey` only asks for a list. */
export function askerOf(stack: string, parts: StackParts, erasureKey: string, { store, calls }: AttemptModules) {
  const sparedData = [...new SparedData(store, stack, parts).reasons.keys()];
  const value = { stack, parts, sparedData, sparedImages: [...sparedImagesOf(store, stack)], erasureKey };
  return (node: Node, options: { withinMs: number; signal: AbortSignal }): Promise<EraseAnswer | Unanswered> =>
    calls.call(node, { $case: "eraseStack", value }, options);
}

export const isDown = (node: Node): boolean => node.status?.state === NodeState.DOWN;
