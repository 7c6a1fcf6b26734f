// Compares what one agent knows of overlay networks with what it should know, and makes the difference part by part.
// Synchronous; it does not touch the stream.

import type { KnownNetwork, NetworkChange, NetworkPart } from "../../../gen/skep/v1/dispatcher.ts";
import { networkDigest } from "../../../model/index.ts";
import type { NetworkFeed, RowDifference } from "./feed.ts";
import type { NetworkFeeds } from "./feeds.ts";
import { networkHead } from "./rows.ts";

/** As for assignments, a message has at most 64 kB, including its frame. */
const partBytesMax = 60_000;
/** Bytes that a row takes in a message besides its content. */
const rowFrameBytes = 4;
/**
 * The maximum number of unanswered questions that are remembered. An answer to a later question makes up for a
 * forgotten one.
 */
const pendingAcksMax = 100;

/** The rows of a network that an agent has, or will have once it has read all messages sent. */
interface SentState {
  /**
   * The feed sent to the agent, and up to which version. Undefined: the agent brought the rows with it, and only
   * their digest shows whether they are right.
   */
  readonly from: { readonly feed: NetworkFeed; readonly version: number } | undefined;
  readonly digest: number;
}

export class NetworkSet {
  readonly #nodeId: string;
  readonly #feeds: NetworkFeeds;
  readonly #sent: Map<string, SentState>;
  readonly #touched: Set<string>;
  /** Finished parts that wait for the stream: one network may need several messages. */
  #parts: NetworkPart[] = [];
  #number = 0;
  /**
   * A round is one request of `Detach` that the nodes confirm their load balancers, before tasks are stopped. This is
   * the round for which the agent must be asked after the next comparison.
   */
  #roundToAsk: number | undefined;
  /** The round for which the last of the finished parts asks. */
  #roundOfParts: number | undefined;
  /** The messages that asked for an answer, oldest first. */
  #pendingAcks: readonly { readonly number: number; readonly round: number }[] = [];

  constructor(nodeId: string, known: readonly KnownNetwork[], feeds: NetworkFeeds) {
    this.#nodeId = nodeId;
    this.#feeds = feeds;
    this.#sent = new Map(known.map(({ id, digest }) => [id, { from: undefined, digest }]));
    this.#touched = new Set([...this.#sent.keys(), ...feeds.ofNode(nodeId)]);
  }

  /** Notes that the network may have changed. Returns false if that was noted already. */
  touch(networkId: string): boolean {
    if (this.#touched.has(networkId)) return false;
    this.#touched.add(networkId);
    return true;
  }

  /** Has every network compared again, after events were lost. */
  touchAll(): void {
    for (const id of [...this.#sent.keys(), ...this.#feeds.ofNode(this.#nodeId)]) this.#touched.add(id);
  }

  /** Asks the agent to answer once its kernel has all rows that the feeds have now. */
  ask(round: number): void {
    this.#roundToAsk = round;
  }

  /** The agent answered the message with this number. Returns the latest round that this settles. */
  answered(number: number): number | undefined {
    const settled = this.#pendingAcks.filter((ack) => ack.number <= number);
    this.#pendingAcks = this.#pendingAcks.slice(settled.length);
    return settled.at(-1)?.round;
  }

  get hasMore(): boolean {
    return this.#touched.size > 0 || this.#parts.length > 0 || this.#roundToAsk !== undefined;
  }

  /** Whether the agent knows this address, and that it belongs to this task. */
  knows(networkId: string, ip: string, taskId: string): boolean {
    if (!this.#sent.has(networkId) || this.#touched.has(networkId)) return false;
    return this.#parts.length === 0 && this.#feeds.of(networkId)?.get(ip)?.ownerId === taskId;
  }

  /** The next part of the difference; undefined when the agent knows everything. */
  next(): NetworkChange | undefined {
    if (this.#parts.length === 0) this.#diffTouched();
    if (this.#parts.length === 0 && this.#roundOfParts === undefined) return undefined;
    let count = 0;
    let bytes = 0;
    for (const part of this.#parts) {
      bytes += sizeOf(part);
      if (count > 0 && bytes > partBytesMax) break;
      count += 1;
    }
    const parts = this.#parts.splice(0, count);
    this.#number += 1;
    const number = this.#number;
    if (this.#parts.length > 0) return { number, parts, wantsAnswer: false, isContinued: true };
    const round = this.#roundOfParts;
    if (round !== undefined) this.#pendingAcks = [...this.#pendingAcks, { number, round }].slice(-pendingAcksMax);
    return { number, parts, wantsAnswer: round !== undefined };
  }

  /** Finds the changes. Networks that are gone come first: another network may have their subnet or VXLAN id now. */
  #diffTouched(): void {
    const networkIds = [...this.#touched];
    this.#touched.clear();
    this.#roundOfParts = this.#roundToAsk;
    this.#roundToAsk = undefined;
    const isMember = (id: string): boolean => this.#feeds.of(id)?.members.has(this.#nodeId) ?? false;
    for (const id of networkIds) {
      if (!isMember(id) && this.#sent.delete(id)) this.#parts.push({ ...emptyPart(id, 0), gone: true });
    }
    for (const id of networkIds) if (isMember(id)) this.#parts.push(...this.#diffNetwork(id));
  }

  #diffNetwork(networkId: string): readonly NetworkPart[] {
    const feed = this.#feeds.of(networkId);
    const network = this.#feeds.networkOf(networkId);
    if (feed === undefined || network === undefined) return [];
    const sent = this.#sent.get(networkId);
    this.#sent.set(networkId, { from: { feed, version: feed.version }, digest: feed.digest });
    if (sent?.digest === feed.digest) return [];
    const changed = sent?.from?.feed === feed ? feed.since(sent.from.version) : undefined;
    if (sent && changed) return partsOf(networkId, sent.digest, changed);
    const rows = [...feed.rows()].map(([key, row]) => ({ key, row, before: 0 }));
    const [first = emptyPart(networkId, 0), ...others] = partsOf(networkId, 0, rows);
    return [{ ...first, head: networkHead(network, this.#feeds.udpPort), whole: true }, ...others];
  }
}

function emptyPart(networkId: string, digest: number): NetworkPart {
  return { networkId, head: undefined, rows: [], removed: [], whole: false, gone: false, digest };
}

/** Splits changes so that each part fits into a message. Each part has the digest of the rows after it. */
function partsOf(networkId: string, before: number, changes: readonly RowDifference[]): readonly NetworkPart[] {
  const parts: NetworkPart[] = [];
  let digest = before;
  let bytes = 0;
  let rows: Buffer[] = [];
  let removed: string[] = [];
  const cut = (): void => {
    if (rows.length + removed.length > 0) parts.push({ ...emptyPart(networkId, digest), rows, removed });
    [rows, removed, bytes] = [[], [], 0];
  };
  for (const { key, row, before: known } of changes) {
    const size = (row?.bytes.length ?? key.length) + rowFrameBytes;
    if (bytes + size > partBytesMax) cut();
    bytes += size;
    digest = networkDigest(digest, row?.hash ?? 0, known);
    if (row) rows.push(row.bytes);
    else removed.push(key);
  }
  cut();
  return parts;
}

function sizeOf({ rows, removed, head }: NetworkPart): number {
  const listed = [...rows, ...removed].reduce((sum, each) => sum + each.length + rowFrameBytes, 0);
  return listed + (head ? JSON.stringify(head).length : 0) + 64;
}
