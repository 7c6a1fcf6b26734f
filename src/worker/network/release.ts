// Disconnects standalone containers from the swarm's networks when the node leaves. The engine removes no network that
// a running container uses.

import { type Log, messageOf } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import { nodeLocalLabel } from "../../model/index.ts";
import { networkLabel } from "./bridges.ts";

/** Returns the ids of the disconnected containers. They keep running. Call it once the tasks are gone. */
export async function releaseNetworks(
  { engine, log }: { readonly engine: Engine; readonly log: Log },
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const released = new Set<string>();
  if (!engine.disconnectAll) return released;
  const warn = (error: unknown): never[] => {
    // @log The node left, but the engine did not disconnect a container. Run `network disconnect`, then `network rm`.
    log.warn("a container stays in a network of the swarm", { error: messageOf(error) });
    return [];
  };
  for (const label of [networkLabel, nodeLocalLabel]) {
    for (const { id } of await engine.networks({ [label]: "" }, signal).catch(warn)) {
      for (const container of await engine.disconnectAll(id, signal).catch(warn)) released.add(container);
    }
  }
  return released;
}
