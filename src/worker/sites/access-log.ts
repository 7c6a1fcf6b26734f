// The newest requests of this node, in memory. Each service has its own share, so a busy site does not push out the
// lines of a quiet one. HAProxy writes the lines into a ring, and never waits for the daemon.

import type { AccessLogAnswer, AccessLogRequest } from "../../gen/skep/v1/sites.ts";
import { outlineOf, requestMatcher, serviceOfAlias } from "../../model/index.ts";
import { isServiceIn } from "./rules/part.ts";
import { has } from "./syntax.ts";

/** @limit Sites: access log size per service per node; at the limit, the older half is discarded */
const serviceBytesMax = 2 * 1024 * 1024;
/** @limit Sites: access logs of all services on one node */
const allBytesMax = 16 * 1024 * 1024;
/** @limit Sites: characters of a path in the access log */
const pathLengthMax = 500;

export const ringName = "access";
export const ringLines = ["format raw", "maxlen 2048", `size ${serviceBytesMax}`];

export const logTarget = `log ring@${ringName} len 2048 format raw local0`;

/**
 * What the client wrote travels in Base64. Some servers put a session's id after a semicolon. HAProxy's own timestamp
 * would be the end of the previous request on a keep-alive connection.
 */
const fields = (status: string): readonly string[] => [
  "%[var(txn.logged)] %[var(txn.site)] %[var(txn.received)] %[date(0,ms),sub(txn.received)]",
  `%[var(txn.host)] %[var(txn.client)] ${status} %B %[var(txn.method)] %[var(txn.target)] %[var(txn.agent)]`,
];

/** Lines of a frontend. model/sites/access-log.ts reads what they write, and lua/filters.lua writes the same. */
export const logLines = (status: string): readonly string[] => [
  "log global",
  "option dontlognull",
  `log-format '${fields(status).join(" ")}'`,
];

/** Rules for `http-request`, once the service is known. `txn.logged` has its id, unless it has no log. */
export const logRules = [
  `set-var(txn.logged) var(txn.service) if !${isServiceIn("unlogged.list")}`,
  `set-log-level silent if !${has("logged")}`,
  "set-var(txn.received) date(0,ms)",
  "set-var(txn.method) method,bytes(0,20),base64",
  `set-var(txn.target) 'path,field(1,;#),bytes(0,${pathLengthMax}),base64'`,
  "set-var(txn.agent) req.fhdr(user-agent),bytes(0,200),base64",
];

interface Share {
  /** Each begins with its position and a space. */
  readonly lines: string[];
  bytes: number;
  /** The newest line that has gone, or only the position 0. */
  dropped: string;
}

export class AccessLog {
  /** When the newest request ended. */
  newestMs = 0;
  readonly #shares = new Map<string, Share>();
  #bytes = 0;
  /** The position of the newest line. Positions only grow, and a reader asks for the lines after its last one. */
  #position = 0;
  /** The position at which HAProxy last reported dropped lines, and the time of the first request after that. */
  #lostAt = 0;
  #lostMs = 0;

  /** Adds the lines of requests that ended after `afterMs`. */
  add(lines: readonly string[], afterMs = 0): void {
    for (const line of lines) {
      // A line starts with the service's id, the site, the request's time and its duration. HAProxy writes a line that
      // ends in "dropped" when its ring has overflowed.
      const [, serviceId, began, took] = /^(\w[\w-]*) \S+ (\d{13}) (-?\d+) /.exec(line) ?? [];
      if (serviceId === undefined && line.endsWith(" dropped")) this.#lostAt = this.#position += 1;
      const endMs = Number(began) + Number(took);
      if (serviceId === undefined || endMs <= afterMs) continue;
      if (this.#lostAt > 0 && this.#lostAt === this.#position) this.#lostMs = Number(began);
      this.newestMs = Math.max(this.newestMs, endMs);
      // Positions follow the time, so a reader's position stays right across a restart.
      this.#position = Math.max(this.#position + 1, endMs * 1_000);
      const share = this.#shares.getOrInsertComputed(serviceId, () => ({ lines: [], bytes: 0, dropped: "0" }));
      // The join makes a copy. A slice would keep the whole chunk of its line in memory.
      const kept = [this.#position, line].join(" ");
      share.lines.push(kept);
      share.bytes += kept.length;
      this.#bytes += kept.length;
      if (share.bytes > serviceBytesMax) this.#halve(share);
      if (this.#bytes > allBytesMax)
        this.#halve([...this.#shares.values()].reduce((a, b) => (a.bytes > b.bytes ? a : b)));
    }
  }

  /** All lines in their order, as `add` takes them. */
  get lines(): readonly string[] {
    return inOrder([...this.#shares.values()].flatMap(({ lines }) => lines));
  }

  read(request: AccessLogRequest): AccessLogAnswer {
    const { number, serviceIds, site, after, linesMax, filter } = request;
    const shares = this.#sharesOf(serviceIds);
    const matches = requestMatcher(filter, site);
    const newOf = (share: Share) =>
      linesAfter(share, after)
        .filter((line) => (!filter && site === "") || matches(withoutPosition(line)))
        .slice(-linesMax - 1);
    const { lines, isCut } = newestWithin(inOrder(shares.flatMap(newOf)), request);
    // The first response to a filter reports lost lines as gaps instead.
    const isFirstSearch = filter !== undefined && after === 0;
    const hasLost = !isFirstSearch && this.#hasLost(shares, after);
    return { number, lines, position: Math.max(after, this.#position), isCut: isCut || hasLost, gaps: [] };
  }

  /** The lines after a position, by service. `isCut`: some of them are gone already. */
  after(position: number) {
    const shares = [...(position === this.#position ? [] : this.#shares)].map(([serviceId, share]) => ({
      serviceId,
      lines: linesAfter(share, position).map(withoutPosition),
      isCut: this.#hasLost([share], position),
    }));
    return { shares, position: this.#position };
  }

  /** The time from which the log has every request of these services. It has collected them since `startedMs`. */
  completeSinceMs(serviceIds: readonly string[], startedMs: number): number {
    // An earlier daemon may have dropped the lines before the oldest one.
    const oldestMs = ({ lines: [first] }: Share): number => Math.min(startedMs, first ? timeOf(first) : startedMs);
    const own = this.#sharesOf(serviceIds);
    const beganMs = Math.min(startedMs, ...[...this.#shares.values()].map(oldestMs));
    return Math.max(beganMs, this.#lostMs, ...own.flatMap((share) => [oldestMs(share), timeOf(share.dropped)]));
  }

  #hasLost(shares: readonly Share[], after: number): boolean {
    return this.#lostAt > after || shares.some(({ dropped }) => positionOf(dropped) > after);
  }

  #sharesOf(serviceIds: readonly string[]): readonly Share[] {
    const ids = new Set(serviceIds);
    return [...this.#shares].flatMap(([id, share]) => (ids.has(serviceOfAlias(id)) ? share : []));
  }

  #halve(share: Share): void {
    const dropped = share.lines.splice(0, Math.ceil(share.lines.length / 2));
    const bytes = dropped.reduce((sum, { length }) => sum + length, 0);
    share.dropped = dropped.at(-1) ?? share.dropped;
    share.bytes -= bytes;
    this.#bytes -= bytes;
  }
}

/** The last lines that fit an answer. */
export function newestWithin(lines: readonly string[], { linesMax, bytesMax }: AccessLogRequest) {
  let bytes = 0;
  const first =
    1 + lines.findLastIndex((line, at) => lines.length - at > linesMax || (bytes += line.length) > bytesMax);
  return { lines: lines.slice(first), isCut: first > 0 };
}

const positionOf = (line: string): number => Number.parseInt(line, 10);
const withoutPosition = (line: string): string => line.slice(line.indexOf(" ") + 1);
const timeOf = (line: string): number => outlineOf(withoutPosition(line)).timeMs || 0;

const linesAfter = ({ lines }: Share, position: number): string[] =>
  lines.slice(lines.findLastIndex((line) => positionOf(line) <= position) + 1);

/** Sorts kept lines, and removes their positions. All positions have the same length. */
function inOrder(lines: string[]): readonly string[] {
  return lines.sort().map(withoutPosition);
}
