// Writes the nftables rules of the load balancer's *frontends*: the virtual IPs and published ports. A map sends each
// packet to the chain of its frontend, which picks a task, or *backend*, in round-robin order.
//
// The chain's first rule counts new connections, and finds the backend for each count in a map. Its second rule names
// the last backend. So a packet that meets the map in the middle of a change still gets a backend.

import { without } from "../collections.ts";
import { elementsText } from "../nft.ts";
import { balancerUplink } from "../uplink.ts";
import { changedFrontends } from "./difference.ts";
import { type Frontends, interfaceName, parseFrontend, uplinkVni } from "./tables.ts";

/**
 * Frontends with neighbouring addresses or ports share a map of backends. The kernel's work grows with the square of
 * the number of maps, and also with the square of the frontends that share one map.
 */
const frontendsPerMap = 64;
/** The largest subnet has this many addresses. */
const keysPerFrontend = 2 ** 24;

/**
 * The map that holds the frontend's backends, and the key of its first backend. `tcp/8080` is number 16 in the map
 * `backends/tcp/8064`, so its keys start at 16 × `keysPerFrontend`.
 */
export function backendKeysOf(frontend: string): { readonly map: string; readonly offset: number } {
  const cut = Math.max(frontend.lastIndexOf("."), frontend.lastIndexOf("/")) + 1;
  const number = Number(frontend.slice(cut));
  const place = number % frontendsPerMap;
  return { map: `backends/${frontend.slice(0, cut)}${number - place}`, offset: place * keysPerFrontend };
}

/** Touches only the frontends that changed, so the other frontends keep their round-robin counter. */
export function frontendsText(table: string, from: Frontends, to: Frontends): string {
  const changed = changedFrontends(from, to);
  const wanted = mapsOf(to, changed);
  const left = without(mapsOf(from, changed), wanted);
  const unused = left.length === 0 ? [] : without(left, mapsOf(to, [...to.keys()]));
  const typeOf = (map: string): string => (map.startsWith("backends/ip/") ? "ipv4_addr" : "ipv4_addr . inet_service");
  return [
    ...[...wanted].map((map) => `add map ${table} ${map} { type mark : ${typeOf(map)}; }\n`),
    ...changed.map((frontend) => frontendText(table, frontend, from.get(frontend), to.get(frontend))),
    ...unused.map((map) => `delete map ${table} ${map}\n`),
  ].join("");
}

/** The frontends that need a map. A frontend with one backend needs no map. */
function mapsOf(frontends: Frontends, names: readonly string[]): ReadonlySet<string> {
  return new Set(
    names
      .filter((frontend) => (frontends.get(frontend)?.length ?? 0) > 1)
      .map((frontend) => backendKeysOf(frontend).map),
  );
}

function frontendText(
  table: string,
  frontend: string,
  before: readonly string[] = [],
  after: readonly string[] = [],
): string {
  const at = parseFrontend(frontend);
  // For a virtual IP and for a port: the map that leads to the chain, the key in it, the rules' prefix, and the NAT
  // statement.
  const [jumps, key, match, dnat] =
    "ip" in at
      ? [
          `${table} addresses`,
          `"${at.vni === uplinkVni ? balancerUplink : interfaceName(at.vni)}" . ${at.ip}`,
          "",
          "dnat",
        ]
      : [`${table} ports`, `${at.protocol} . ${at.port}`, `meta l4proto ${at.protocol} `, "dnat ip addr . port"];
  const { map, offset } = backendKeysOf(frontend);
  const chain = `${table} ${frontend}`;
  const oldKeys = before.slice(0, -1).map((_, position) => String(offset + position));
  // Leaves the frontend with an empty chain, by clearing the old one or by creating it.
  const empty =
    before.length > 0
      ? `flush chain ${chain}\n${elementsText("delete", `${table} ${map}`, oldKeys)}`
      : `add chain ${chain}\n${elementsText("add", jumps, [`${key} : goto ${frontend}`])}`;
  if (after.length === 0) return `${empty}${elementsText("delete", jumps, [key])}delete chain ${chain}\n`;
  const entries = after
    .slice(0, -1)
    .map((backend, position) => `${offset + position} : ${backend.replace(":", " . ")}`);
  const choice = `meta mark set numgen inc mod ${after.length} offset ${offset} ${dnat} to meta mark map @${map}`;
  const rules = [...(entries.length > 0 ? [choice] : []), `dnat to ${after.at(-1)}`];
  const rulesText = rules.map((rule) => `add rule ${chain} ${match}${rule}\n`).join("");
  return empty + rulesText + elementsText("add", `${table} ${map}`, entries);
}
