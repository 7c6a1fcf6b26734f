// Connects a stopped container to the present bridge of its overlay network. A prune on the engine's socket deletes a
// bridge that only stopped containers use. The new bridge has another id, so the engine would refuse to start them.

import type { AttachedContainer, Engine } from "../../../engine/index.ts";
import { macOf } from "../../../model/index.ts";
import type { Networks } from "../networks.ts";

/** Reconnects a stopped container. One call replaces an endpoint, so a crash cannot lose its address or aliases. */
export async function reconnect(
  { engine, networks }: { readonly engine: Engine; readonly networks: Pick<Networks, "rows" | "joining"> },
  { id, isRunning, endpoints }: AttachedContainer,
  signal: AbortSignal,
): Promise<void> {
  if (isRunning) return;
  for (const { networkId, ip, bridge, config } of endpoints) {
    // A container that never ran has no bridge ID that could be outdated. A network that this node lacks has no bridge.
    if (bridge === "" || !networks.rows.has(networkId)) continue;
    const [place] = (await networks.joining([{ networkId, ip }], signal)).places;
    if (place && place.bridge !== bridge)
      await engine.connect(id, place.bridge, { ...config, MacAddress: macOf(ip) }, signal);
  }
}
