// Collects the access logs of all proxies. The leader keeps nothing: a cursor says how far a client has read each node.

import { millis } from "../../../base/index.ts";
import type { SiteLog, SiteLogEntry } from "../../../docker/index.ts";
import {
  type AccessLogQuery,
  firstSessionMs,
  type NodeCaller,
  nodeName,
  type ProxyFacts,
  parseAccessLine,
  serviceOfAlias,
  wasUpAfter,
} from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";

const timeoutMs = 3_000;
/** With a filter, a node also reads its retained requests. */
const searchTimeoutMs = 15_000;
/** The most gaps, or notes on missing lines, taken from one node. It reports one for each cause. */
const gapsMax = 10;
/** What one node, and all nodes together, send for one request. */
const bytesMax = { node: 1_000_000, all: 16_000_000 };
/** A cursor names a node by the start of its id, so that hundreds of nodes fit a URL. */
const keyLength = 8;

export interface AccessLogs {
  read(query: AccessLogQuery): Promise<SiteLog>;
}

export async function readAccessLogs(view: View, calls: NodeCaller, proxies: ProxyFacts, query: AccessLogQuery) {
  const { services, site, tail, cursor, filter, createdMs = 0, gaps = [] } = query;
  const silent = proxies.absentNodes().filter(({ cause }) => cause === "silent");
  const serving = [...proxies.proxyNodes(), ...silent.map(({ node }) => node)];
  // Only the first request of a client reads the retained lines. They outlive a proxy, so any node may have some.
  const isFirstSearch = filter !== undefined && cursor === "";
  const nodes = isFirstSearch ? [...view.table("node").all()].filter(wasUpAfter(filter.sinceMs)) : serving;
  // A cursor looks like `k3j9x0ab-1z.p7q2m4cd-a0`: for each node, the start of its id and a position in base 36.
  const known = [...cursor.matchAll(/(\w{1,8})-(\w{1,10})/g)];
  const positions = new Map(known.map(([, key, at = ""]) => [key, Number.parseInt(at, 36) || 0]));
  const share = Math.floor(Math.min(bytesMax.node, bytesMax.all / nodes.length));
  // A proxy may log a service's requests under an alias such as `SERVICE_ID--2`.
  const aliases = proxies.aliases().filter((id) => services.has(serviceOfAlias(id)));
  const asked = { serviceIds: [...services.keys(), ...aliases], site, bytesMax: share, filter };
  const Incomplete = gaps.map(({ node, text }) => ({ Node: node?.name ?? "unknown", Reason: text }));
  const entries: SiteLogEntry[] = [];
  const Missing: SiteLog["Missing"][number][] = [];
  let isCut = false;
  const reads = nodes.map(async (node) => {
    const key = node.id.slice(0, keyLength);
    const Node = nodeName(node);
    // Position 0 marks a client's first request. A node that is missing in a later cursor is read from 1 instead.
    const after = positions.get(key) || Number(cursor !== "");
    const value = { ...asked, after, linesMax: tail };
    const withinMs = filter ? searchTimeoutMs : timeoutMs;
    const answer = await calls.call(node, { $case: "readAccessLog", value }, { withinMs });
    if ("kind" in answer) return void Missing.push({ Node, Reason: answer.message });
    positions.set(key, answer.position);
    isCut ||= answer.isCut;
    const lines = answer.lines.slice(0, tail);
    entries.push(...lines.flatMap((line) => entryOf(line, Node, services) ?? []));
    // A gap that ends at `untilMs` matters only if the services and the node could have had requests before then.
    const existedMs = Math.max(createdMs, millis(node.meta?.createdAt)) + firstSessionMs;
    // A node that has never run a proxy has no beginning to report.
    const hasServed = answer.hasServed || lines.length > 0 || serving.some(({ id }) => id === node.id);
    for (const { message, untilMs } of answer.gaps.slice(0, gapsMax))
      if (untilMs === 0 || (hasServed && untilMs > existedMs)) Incomplete.push({ Node, Reason: message });
  });
  await Promise.all(reads);
  entries.sort((a, b) => Number(a.Time > b.Time) - Number(a.Time < b.Time));
  return {
    Entries: entries.slice(Math.max(0, entries.length - tail)),
    Cursor: [...positions].map(([key, at]) => `${key}-${at.toString(36)}`).join("."),
    Truncated: isCut || entries.length > tail,
    Missing,
    ...(filter && { Incomplete }),
  };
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
