// Delays the removal of a network until the managers know that its containers are gone. `docker compose down` removes a
// network right after its containers, and the managers would still refuse it as in use.

import { sleep } from "../../base/index.ts";
import type { Network } from "../../docker/index.ts";
import type { Call } from "../call.ts";
import { swarmIdOf } from "../swarm-ids.ts";

/** The longest wait. The leader then decides with what it knows. */
const reportMs = 10_000;
const pollMs = 20;

/** Waits until the store has no running container of this node that has left the bridge. */
export async function waitForDetachReports({ shared, request }: Call, bridge: Network): Promise<void> {
  const { node, clock } = shared.modules;
  const state = node.state();
  // The store of the leader, or of this manager. A worker has none, and does not wait.
  const view = (node.control() ?? node.localControl())?.view;
  if (view === undefined || state.local !== "active") return;
  const isBehind = (): boolean =>
    [...view.table("address").by("network", swarmIdOf(bridge) ?? "")].some(({ owner }) => {
      const row = owner?.$case === "attachmentId" ? view.table("attachment").get(owner.value) : undefined;
      return row?.nodeId === state.nodeId && row.spec?.running && !bridge.Containers?.[row.spec.containerId];
    });
  const endMs = clock.monotonic() + reportMs;
  while (isBehind() && clock.monotonic() < endMs) await sleep(clock, pollMs, request.closed());
}
