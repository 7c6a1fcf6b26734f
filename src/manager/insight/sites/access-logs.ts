// Collects the access logs of all proxies. The leader keeps nothing: a cursor says how far a client has read each node.

import type { SiteLog, SiteLogEntry } from "../../../docker/index.js";
import {
  type AccessLogQuery,
  type NodeCaller,
  nodeName,
  type ProxyFacts,
  parseAccessLine,
  serviceOfAlias,
} from "../../../model/index.js";

const withinMs = 3_000;
/** What one node, and all nodes together, send for one request. */
const bytesMax = { node: 1_000_000, all: 16_000_000 };
/** A cursor names a node by the start of its id, so that hundreds of nodes fit a URL. */
const keyLength = 8;

export class AccessLogs {
  readonly #calls: NodeCaller;
  readonly #proxies: ProxyFacts;

  constructor(calls: NodeCaller, proxies: ProxyFacts) {
    this.#calls = calls;
    this.#proxies = proxies;
  }

  async read({ services, site, tail, cursor }: AccessLogQuery): Promise<SiteLog> {
    const silent = this.#proxies.absentNodes().filter(({ cause }) => cause === "silent");
    const nodes = [...this.#proxies.proxyNodes(), ...silent.map(({ node }) => node)];
    const known = [...cursor.matchAll(/(\w{1,8})-(\w{1,10})/g)];
    const positions = new Map(known.map(([, key, at = ""]) => [key, Number.parseInt(at, 36) || 0]));
    const share = Math.floor(Math.min(bytesMax.node, bytesMax.all / nodes.length));
    const aliases = this.#proxies.aliases().filter((id) => services.has(serviceOfAlias(id)));
    const asked = { serviceIds: [...services.keys(), ...aliases], site, linesMax: tail, bytesMax: share };
    const entries: SiteLogEntry[] = [];
    const Missing: SiteLog["Missing"][number][] = [];
    let isCut = false;
    const reads = nodes.map(async (node) => {
      const key = node.id.slice(0, keyLength);
      const Node = nodeName(node);
      const value = { ...asked, after: positions.get(key) ?? 0 };
      const answer = await this.#calls.call(node, { $case: "readAccessLog", value }, { withinMs });
      if ("kind" in answer) return void Missing.push({ Node, Reason: answer.message });
      positions.set(key, answer.position);
      isCut ||= answer.isCut;
      entries.push(...answer.lines.slice(0, tail).flatMap((line) => entryOf(line, Node, services) ?? []));
    });
    await Promise.all(reads);
    entries.sort((a, b) => Number(a.Time > b.Time) - Number(a.Time < b.Time));
    return {
      Entries: entries.slice(Math.max(0, entries.length - tail)),
      Cursor: [...positions].map(([key, at]) => `${key}-${at.toString(36)}`).join("."),
      Truncated: isCut || entries.length > tail,
      Missing,
    };
  }
}

function entryOf(text: string, Node: string, services: AccessLogQuery["services"]): SiteLogEntry | undefined {
  const line = parseAccessLine(text);
  const Service = line && services.get(serviceOfAlias(line.serviceId));
  if (line === undefined || Service === undefined) return undefined;
  return {
    Time: new Date(line.timeMs).toISOString(),
    Node,
    Service,
    Client: line.client,
    Method: line.method,
    Host: line.host,
    Path: line.path,
    Status: line.status,
    Bytes: line.bytes,
    Milliseconds: line.durationMs,
    UserAgent: line.agent,
  };
}
