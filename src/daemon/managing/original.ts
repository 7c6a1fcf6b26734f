// Detects that this manager is a clone, by looking for its own certificate at its previous addresses after a boot. The
// clone of a swarm's only manager elects itself, so no leader would refuse it.

import { type Credentials, managerAt } from "../../rpc/index.ts";
import type { SwarmMembership } from "../storage/state.ts";

/** Time that a manager looks for itself at its previous addresses after a boot. */
const searchMs = 2_000;

/** The address at which this node's certificate responds. Call it while this daemon's own port is closed. */
export async function findOriginal(
  { nodeId, advertiseAddr, managerAddresses }: SwarmMembership,
  credentials: Credentials,
  signal: AbortSignal,
): Promise<string | undefined> {
  const listed = managerAddresses?.find((manager) => manager.nodeId === nodeId);
  const addrs = [...new Set([advertiseAddr, ...(listed ? [listed.addr, ...listed.otherAddrs] : [])])];
  return findManager(addrs, credentials, signal, nodeId);
}

/** The first address at which a manager of this swarm responds, or the one with the ID `nodeId`. */
export async function findManager(
  addrs: readonly string[],
  credentials: Credentials,
  signal: AbortSignal,
  nodeId?: string,
): Promise<string | undefined> {
  const bounded = AbortSignal.any([signal, AbortSignal.timeout(searchMs)]);
  const found = await Promise.all(addrs.map((addr) => managerAt(addr, credentials, bounded).catch(() => undefined)));
  signal.throwIfAborted();
  // Without `nodeId`, any manager matches. If none does, the index is -1 and the result undefined.
  return addrs[found.findIndex((id) => id !== undefined && id === (nodeId ?? id))];
}
