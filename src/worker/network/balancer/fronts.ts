// The nft text of fronts. A map leads from an address or a port to the front's chain, which has the front's name.
//
// The chain's first rule counts new connections, and finds the backend for each turn in a map. Its second rule names the
// last backend. So a packet that meets the map in the middle of a change still gets a backend.

import { without } from "../collections.js";
import { elementsText } from "../nft.js";
import { changedFronts } from "./difference.js";
import { type Fronts, legName, parseFront } from "./tables.js";

/**
 * Fronts with neighbouring addresses or ports share a map of backends. The kernel's work grows with the square of the
 * number of maps, and also with the square of the fronts that share one map.
 */
const frontsPerMap = 64;
/** The largest subnet has this many addresses. */
const turnsPerFront = 2 ** 24;

/** The map that holds the front's backends, and the key of its first turn. */
export function turnsOf(front: string): { readonly map: string; readonly offset: number } {
  const cut = Math.max(front.lastIndexOf("."), front.lastIndexOf("/")) + 1;
  const number = Number(front.slice(cut));
  const place = number % frontsPerMap;
  return { map: `backends/${front.slice(0, cut)}${number - place}`, offset: place * turnsPerFront };
}

/** Touches only the fronts that changed, so the other fronts keep their turn. */
export function frontsText(table: string, from: Fronts, to: Fronts): string {
  const changed = changedFronts(from, to);
  const wanted = mapsOf(to, changed);
  const left = without(mapsOf(from, changed), wanted);
  const unused = left.length === 0 ? [] : without(left, mapsOf(to, [...to.keys()]));
  const typeOf = (map: string): string => (map.startsWith("backends/ip/") ? "ipv4_addr" : "ipv4_addr . inet_service");
  return [
    ...[...wanted].map((map) => `add map ${table} ${map} { type mark : ${typeOf(map)}; }\n`),
    ...changed.map((front) => frontText(table, front, from.get(front), to.get(front))),
    ...unused.map((map) => `delete map ${table} ${map}\n`),
  ].join("");
}

/** A front with one backend needs no map. */
function mapsOf(fronts: Fronts, names: readonly string[]): ReadonlySet<string> {
  return new Set(names.filter((front) => (fronts.get(front)?.length ?? 0) > 1).map((front) => turnsOf(front).map));
}

function frontText(
  table: string,
  front: string,
  before: readonly string[] = [],
  after: readonly string[] = [],
): string {
  const at = parseFront(front);
  const [jumps, key, match, dnat] =
    "ip" in at
      ? [`${table} addresses`, `"${legName(at.vni)}" . ${at.ip}`, "", "dnat"]
      : [`${table} ports`, `${at.protocol} . ${at.port}`, `meta l4proto ${at.protocol} `, "dnat ip addr . port"];
  const { map, offset } = turnsOf(front);
  const chain = `${table} ${front}`;
  const oldTurns = before.slice(0, -1).map((_, turn) => String(offset + turn));
  const empty =
    before.length > 0
      ? `flush chain ${chain}\n${elementsText("delete", `${table} ${map}`, oldTurns)}`
      : `add chain ${chain}\n${elementsText("add", jumps, [`${key} : goto ${front}`])}`;
  if (after.length === 0) return `${empty}${elementsText("delete", jumps, [key])}delete chain ${chain}\n`;
  const turns = after.slice(0, -1).map((backend, turn) => `${offset + turn} : ${backend.replace(":", " . ")}`);
  const choice = `meta mark set numgen inc mod ${after.length} offset ${offset} ${dnat} to meta mark map @${map}`;
  const rules = [...(turns.length > 0 ? [choice] : []), `dnat to ${after.at(-1)}`];
  const rulesText = rules.map((rule) => `add rule ${chain} ${match}${rule}\n`).join("");
  return empty + rulesText + elementsText("add", `${table} ${map}`, turns);
}
