// Gives nodes across the internet a longer grace period, because their paths often fail for a few seconds. Pure.

import { millis } from "../../base/index.ts";
import { isBehindNat, isExposed, isPrivateAddress, zoneOf } from "../../model/index.ts";
import type { View } from "../../store/index.ts";

/** The silence before a node across the internet is Down, unless `--dispatcher-heartbeat` is set. */
const internetGraceMs = 20_000;

/** The least silence after which the node is Down. `origin`: the address of its latest session with this leader. */
export function graceMinMs(view: View, nodeId: string, origin: string | undefined, leaderId = ""): number {
  const node = view.table("node").get(nodeId);
  const hasUserSetPeriod = millis(view.cluster?.spec?.dispatcher?.heartbeatPeriod) > 0;
  if (node === undefined || hasUserSetPeriod) return 0;
  const connectsPrivately = origin !== undefined && isPrivateAddress(origin);
  if (connectsPrivately || !isExposed(node)) return 0;
  // A public address alone says nothing, because rented hosts in one rack have them too.
  const leader = view.table("node").get(leaderId) ?? node;
  const isAcrossInternet = zoneOf(node) !== zoneOf(leader) || [node, leader].some(isBehindNat);
  return isAcrossInternet ? internetGraceMs : 0;
}
