// The table of `bench everything`: first the operations that have a peer, by their gap, and then the rest, by growth.

import { median } from "../cluster.ts";
import { align } from "../report.ts";
import type { Version } from "../side.ts";
import type { Place } from "./clients.ts";
import type { Kind } from "./sequences.ts";

export interface Timing {
  readonly line: string;
  readonly side: string;
  readonly isPeer: boolean;
  readonly kind: Kind;
  readonly size: "small" | "large";
  readonly place: Place;
  readonly ms: number;
}

/** A gap is the time over the peer's, at the size where that is worse. Growth is the large time over the small. */
export function tableOf(timings: readonly Timing[], versions: readonly Version[]): string {
  const byOperation = Map.groupBy(timings, ({ line, place }) => `${place} ${line}`);
  const rows = [...byOperation.values()].flatMap((all) => {
    const peer = mediansOf(all.filter(({ isPeer }) => isPeer));
    const own = all.filter(({ isPeer }) => !isPeer);
    return [...Map.groupBy(own, ({ kind }) => kind)].map(([kind, ofKind]) => {
      const { line = "", place = "" } = ofKind[0] ?? {};
      const sides = versions.map(({ name }) => {
        const { small, large } = mediansOf(ofKind.filter(({ side }) => side === name));
        return { small, large, growth: large / small, gap: Math.max(small / peer.small, large / peer.large) };
      });
      const figures = sides.flatMap(({ small, large, growth, gap }) => [
        ms(small),
        ms(large),
        times(growth),
        times(gap),
      ]);
      const { gap = Number.NaN, growth = Number.NaN } = sides[0] ?? {};
      return { gap, growth, cells: [line.slice(0, 44), kind, place, ms(peer.small), ms(peer.large), ...figures] };
    });
  });
  rows.sort((a, b) => (b.gap || 0) - (a.gap || 0) || b.growth - a.growth);
  const columns = versions.flatMap(({ name }) => [`${name}: small`, "large", "growth", "gap"]);
  return align([
    ["ms, median of rounds", "", "", "peer: small", "large", ...columns],
    ...rows.map(({ cells }) => cells),
  ]);
}

function mediansOf(timings: readonly Timing[]): Record<Timing["size"], number> {
  const at = (size: Timing["size"]) => median(timings.filter((each) => each.size === size).map((each) => each.ms));
  return { small: at("small"), large: at("large") };
}

function ms(value: number): string {
  return Number.isNaN(value) ? "" : value.toFixed(value < 10 ? 1 : 0);
}

function times(ratio: number): string {
  return Number.isNaN(ratio) ? "" : `${ratio.toFixed(2)}×`;
}
