// Gives nodes across the internet a longer grace period, because their paths often fail for a few seconds. Pure.

import { millis } from "../../base/index.js";
import { isExposed, isPrivateAddress } from "../../model/index.js";
import type { View } from "../../store/index.js";

/** @limit Nodes: silence before a node across the internet is Down, unless `--dispatcher-heartbeat` is set */
const internetGraceMs = 20_000;

/** The least silence after which the node is Down. `origin`: the address of its latest session with this leader. */
export function graceMinMs(view: View, nodeId: string, origin: string | undefined): number {
  const node = view.table("node").get(nodeId);
  if (node === undefined || millis(view.cluster?.spec?.dispatcher?.heartbeatPeriod) > 0) return 0;
  const isAcrossInternet = isExposed(node) && (origin === undefined || !isPrivateAddress(origin));
  return isAcrossInternet ? internetGraceMs : 0;
}
