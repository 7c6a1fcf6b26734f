// Asks nodes to list or remove volumes, and collects the answers. Nothing is stored, so a node that is away keeps its
// data.

import type { Clock } from "../../base/index.js";
import type { CopiesAnswer } from "../../gen/skep/v1/copies.js";
import type { ManagerMessage, VolumePrune, VolumesPruned } from "../../gen/skep/v1/dispatcher.js";
import type { Node } from "../../gen/skep/v1/objects.js";
import type { CopiesQuery, NodeCopies, NodeVolumes, PrunedNode, Removal, Unanswered } from "../../model/index.js";
import { type AgentFeature, agentCan, type View } from "../../store/index.js";

/**
 * Shorter than the time for a forwarded call.
 * @limit Volumes: a node's time to remove volumes; repeat the command for a very large volume
 */
const volumesTimeoutMs = 20_000;
/** A request notices this soon that its session has ended. */
const sessionCheckMs = 250;

type Request = NonNullable<ManagerMessage["message"]>;
type VolumeRequest = Extract<Request, { readonly $case: "listCopies" | "pruneVolumes" }>;
type Answer = CopiesAnswer | VolumesPruned;

interface AgentSession {
  readonly isOver: boolean;
  /** False: the agent will not get the request. */
  request(message: Request): boolean;
}

export interface VolumeRequestsModules {
  readonly store: View;
  readonly clock: Clock;
  readonly sessionOf: (nodeId: string) => AgentSession | undefined;
}

const notConnected: Unanswered = { kind: "away", message: "the node is not connected" };

export class VolumeRequests implements NodeVolumes {
  readonly #modules: VolumeRequestsModules;
  /** By node and number, so that a node can answer only for itself. */
  readonly #waiting = new Map<string, (outcome: Answer | Unanswered) => void>();
  #number = 0;

  constructor(modules: VolumeRequestsModules) {
    this.#modules = modules;
  }

  list({
    names,
    nodeIds,
    measure = false,
    marks,
    asksRoom = false,
    withinMs,
  }: CopiesQuery): Promise<readonly NodeCopies[]> {
    const table = this.#modules.store.table("node");
    const nodes = nodeIds ? [...new Set(nodeIds)].flatMap((id) => table.get(id) ?? []) : [...table.all()];
    const value = {
      number: ++this.#number,
      names: [...(names ?? [])],
      measure,
      isHome: marks !== undefined,
      marks: marks ?? [],
      asksRoom,
    };
    return Promise.all(
      nodes.map(async (node): Promise<NodeCopies> => {
        if (names?.length === 0) return { node, copies: [] };
        const outcome = await this.#sendRequest(node, "listVolumes", { $case: "listCopies", value }, withinMs);
        if ("kind" in outcome) return { node, unanswered: outcome };
        if ("copies" in outcome && outcome.error === "") {
          const { number: _, error: __, ...facts } = outcome;
          return { node, ...facts };
        }
        return { node, unanswered: { kind: "failed", message: "error" in outcome ? outcome.error : "a wrong answer" } };
      }),
    );
  }

  async remove(nodeId: string, names: readonly string[]): Promise<Removal> {
    const node = this.#modules.store.table("node").get(nodeId);
    if (node === undefined) return { removed: [], errors: [`node ${nodeId} not found`] };
    return this.#remove(node, "listVolumes", { number: ++this.#number, label: "", value: "", names: [...names] });
  }

  prune(label: string, value: string): Promise<readonly PrunedNode[]> {
    const request = { number: ++this.#number, label, value, names: [] };
    const nodes = [...this.#modules.store.table("node").all()];
    return Promise.all(nodes.map(async (node) => ({ ...(await this.#remove(node, "pruneVolumes", request)), node })));
  }

  answered(nodeId: string, answer: Answer): void {
    this.#waiting.get(`${nodeId} ${answer.number}`)?.(answer);
  }

  /** leading → not leading. */
  close(): void {
    for (const settle of this.#waiting.values())
      settle({ kind: "silent", message: "the leader changed before the node answered" });
  }

  async #remove(node: Node, feature: AgentFeature, value: VolumePrune): Promise<Removal> {
    const outcome = await this.#sendRequest(node, feature, { $case: "pruneVolumes", value });
    if ("removed" in outcome) return { removed: outcome.removed, errors: outcome.errors };
    return { removed: [], errors: ["kind" in outcome ? outcome.message : "a wrong answer"] };
  }

  async #sendRequest(
    node: Node,
    feature: AgentFeature,
    request: VolumeRequest,
    withinMs = volumesTimeoutMs,
  ): Promise<Answer | Unanswered> {
    const { clock, sessionOf } = this.#modules;
    const session = sessionOf(node.id);
    if (session === undefined) return notConnected;
    if (!agentCan(node, feature)) return { kind: "old", message: "its Skep is too old: upgrade that node" };
    if (!session.request(request)) return notConnected;
    const untilMs = clock.monotonic() + withinMs;
    return new Promise((resolve) => {
      const key = `${node.id} ${request.value.number}`;
      const settle = (outcome: Answer | Unanswered): void => {
        timer.cancel();
        this.#waiting.delete(key);
        resolve(outcome);
      };
      const check = (): void => {
        if (session.isOver) settle({ kind: "away", message: "the node lost its connection before it answered" });
        else if (clock.monotonic() < untilMs) timer = clock.after(sessionCheckMs, check);
        else settle({ kind: "silent", message: `no answer in ${withinMs / 1000} s` });
      };
      let timer = clock.after(sessionCheckMs, check);
      this.#waiting.set(key, settle);
    });
  }
}
