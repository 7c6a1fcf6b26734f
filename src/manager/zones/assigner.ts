// The loop that groups nodes into *zones* of low mutual latency, and writes `node.zoneIndex`. Each zone has one
// *reference* node, to which the other nodes measure their latency.

import { millis } from "../../base/index.ts";
import type { Latency } from "../../gen/skep/v1/dispatcher.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { type NodeCaller, nodeName, outsideAddressesOf, overlayHostOf, zoneOf } from "../../model/index.ts";
import { LeaderLoop, type LoopModules, type RowChange } from "../../store/index.ts";
import { chooseZone, isNear, referencesOf, zoneIndexOf } from "./decide.ts";

/** Changes are batched for this long, because each round reads every node. */
const batchMs = 250;
/** Nodes that measure their latency at once. */
const measuringMax = 32;
const answerMs = 20_000;
/** An inconclusive measurement is repeated with exponential backoff. */
const retryMs = { first: 1_000, max: 300_000 };
/** A node that joined within this time changes its zone at once, before it gets tasks. */
const newNodeMs = 300_000;
/**
 * The time for which an established node must be distant before it leaves its zone. A saturated link can look like
 * distance for a while.
 */
const confirmMs = 120_000;
const confirmEveryMs = 15_000;

interface ZoneModules extends LoopModules {
  readonly calls: Pick<NodeCaller, "call">;
  readonly self: { readonly nodeId: string };
}

/** The state of one node's measurements. All times are monotonic. */
interface Progress {
  /** The facts that the measurements depend on. They start over when these change. */
  readonly basis: string;
  /** Infinite once the node is known to be near its reference (ZN2). */
  dueAtMs: number;
  tries: number;
  farSinceMs?: number | undefined;
}

type References = ReadonlyMap<number, Node>;
type Latencies = ReadonlyMap<number, Latency | undefined>;

export class ZoneAssigner extends LeaderLoop<ZoneModules> {
  readonly tables = ["node", "address", "cluster"] as const;
  #progress = new Map<string, Progress>();

  override onChanges(changes: readonly RowChange[]): void {
    if (changes.some((change) => change.table !== "address" || change.row?.owner?.$case === "nodeId"))
      this.wakeWithin(batchMs);
  }

  async work(signal: AbortSignal): Promise<number | void> {
    const { store, clock, self } = this.modules;
    const all = [...store.table("node").all()];
    const nodes = all.filter(isMeasurable);
    const references = referencesOf(nodes, self.nodeId);
    const used = new Set(all.map(zoneIndexOf));
    const entries = nodes.map((node) => ({ node, progress: this.#progressOf(node, references) }));
    this.#progress = new Map(entries.map(({ node, progress }) => [node.id, progress]));
    const isReference = (node: Node): boolean => references.get(zoneIndexOf(node)) === node;
    // The list is consumed from its end. When a reference moves to another zone, its settled members move with it.
    const due = entries
      .filter(({ progress }) => progress.dueAtMs <= clock.monotonic())
      .sort((a, b) => Number(isReference(b.node)) - Number(isReference(a.node)));
    // Once a zone is founded or loses its reference, the other results of the round are out of date.
    let isOutdated = false;
    const measureNext = async (): Promise<void> => {
      for (let next = due.pop(); next && !isOutdated; next = due.pop()) {
        const { node, progress } = next;
        const latencies = await this.#measure(node, references, signal);
        if (isOutdated) return;
        const zone = this.#evaluate(node, progress, latencies, used);
        if (zone === zoneIndexOf(node)) continue;
        isOutdated = !references.has(zone) || isReference(node);
        await this.#write(isReference(node) ? [...this.#followersOf(node, nodes), node] : [node], zone);
      }
    };
    await Promise.all(Array.from({ length: Math.min(measuringMax, due.length) }, measureNext));
    const nextMs = entries.reduce((ms, { progress }) => Math.min(ms, progress.dueAtMs), Number.POSITIVE_INFINITY);
    if (Number.isFinite(nextMs)) return Math.max(batchMs, nextMs - clock.monotonic());
  }

  #progressOf(node: Node, references: References): Progress {
    const peers = firstPeersOf(node, references).filter((peer) => this.#canMeasure(node, peer));
    const basis = [node, ...peers].map(locationOf).join();
    const known = this.#progress.get(node.id);
    if (known?.basis === basis) return known;
    return { basis, tries: 0, dueAtMs: peers.length > 0 ? 0 : Number.POSITIVE_INFINITY };
  }

  /** Whether the node may have a connection to the peer, or shares an overlay network with it. */
  #canMeasure(node: Node, peer: Node): boolean {
    if (peer.id === this.modules.self.nodeId || (node.manager && peer.manager)) return true;
    const networksOf = ({ id }: Node) =>
      Array.from(this.modules.store.table("address").by("owner", id), ({ networkId }) => networkId);
    const own = new Set(networksOf(node));
    return networksOf(peer).some((id) => own.has(id));
  }

  async #measure(node: Node, references: References, signal: AbortSignal): Promise<Latencies> {
    const askAll = (peers: readonly Node[]) =>
      Promise.all(peers.map(async (peer) => [zoneIndexOf(peer), await this.#ask(node, peer, signal)] as const));
    const own = references.get(zoneIndexOf(node));
    const first = new Map(await askAll(firstPeersOf(node, references)));
    if (own === node || isNear(first.get(zoneIndexOf(node)))) return first;
    return new Map([...first, ...(await askAll([...references.values()].filter((peer) => peer !== own)))]);
  }

  async #ask(node: Node, peer: Node, signal: AbortSignal): Promise<Latency | undefined> {
    const value = { nodeId: peer.id, host: overlayHostOf(peer), managerAddr: peer.manager?.addr ?? "" };
    const options = { withinMs: answerMs, signal };
    const answer = await this.modules.calls.call(node, { $case: "measureLatency", value }, options);
    return "kind" in answer ? undefined : answer.latency;
  }

  /** Returns the zone that the node should have now, and schedules its next measurement. */
  #evaluate(node: Node, progress: Progress, latencies: Latencies, used: ReadonlySet<number>): number {
    const { clock } = this.modules;
    const nowMs = clock.monotonic();
    const current = zoneIndexOf(node);
    const zone = chooseZone(current, latencies, used);
    if (zone === current) {
      const waitMs = Math.min(retryMs.max, retryMs.first * 2 ** progress.tries++);
      progress.dueAtMs = isNear(latencies.get(zone)) ? Number.POSITIVE_INFINITY : nowMs + waitMs;
      progress.farSinceMs = undefined;
      return current;
    }
    progress.farSinceMs ??= nowMs;
    progress.dueAtMs = nowMs + confirmEveryMs;
    const isNew = clock.now() - millis(node.meta?.createdAt) < newNodeMs;
    // A node moves at once if it is new, or near another zone. Merely being far from its own zone must last a while.
    return isNew || isNear(latencies.get(zone)) || nowMs - progress.farSinceMs >= confirmMs ? zone : current;
  }

  /** The nodes that change zones with their reference. Moving one by one, each would make all others measure again. */
  #followersOf(reference: Node, nodes: readonly Node[]): readonly Node[] {
    const isSettled = ({ id }: Node): boolean => this.#progress.get(id)?.dueAtMs === Number.POSITIVE_INFINITY;
    return nodes.filter((node) => zoneIndexOf(node) === zoneIndexOf(reference) && isSettled(node));
  }

  async #write(nodes: readonly Node[], zone: number): Promise<void> {
    const { writer, log } = this.modules;
    const zoneIndex = zone || undefined;
    for (const node of nodes) {
      await writer.update((tx) => {
        const row = tx.table("node").get(node.id);
        if (row) tx.put("node", { ...row, zoneIndex });
      });
      log.info("node zone measured", { node: nodeName(node), zone: zoneOf({ ...node, zoneIndex }) });
    }
  }
}

function isMeasurable({ status, description }: Node): boolean {
  return status?.state === NodeState.READY && description?.overlay?.missing === "";
}

/** A node measures its own reference first. A reference measures those of the earlier zones, so that zones can merge. */
function firstPeersOf(node: Node, references: References): readonly Node[] {
  const own = references.get(zoneIndexOf(node));
  return own && own !== node ? [own] : [...references.values()].filter((peer) => zoneIndexOf(peer) < zoneIndexOf(node));
}

function locationOf(node: Node): string {
  return [node.id, zoneIndexOf(node), overlayHostOf(node), ...outsideAddressesOf(node)].join(" ");
}
