// During an upgrade the leader may be of an older release than the manager that a client asks. Such a leader silently
// ignores newer fields.

import { decodeService, decodeSwarmSpec, withoutCleared } from "../docker/index.js";
import { hasOlderManagers, requireStorableCluster, requireStorableSpec, type View } from "../manager/control/index.js";
import type { Call } from "./call.js";
import { readBody } from "./decode/body.js";
import type { SwarmNode } from "./modules.js";

/** Refuses a service with fields that the leader might ignore. A port would otherwise open on all addresses. */
export function refuseNewerService({ request, shared }: Call): void {
  const view = viewDuringUpgrade(shared.modules.node);
  if (view) requireStorableSpec(view, withoutCleared(decodeService(readBody(request, "ServiceSpec"))));
}

export function refuseNewerSwarm(call: Call): Call {
  const view = viewDuringUpgrade(call.shared.modules.node);
  if (view === undefined) return call;
  const present = { stored: view.cluster?.spec, nodes: view.table("node").size };
  requireStorableCluster(view, decodeSwarmSpec(readBody(call.request, "Spec"), present));
  return call;
}

/** This manager's own store, if another manager leads and the upgrade is not finished. */
function viewDuringUpgrade(node: SwarmNode): View | undefined {
  const view = node.control() === undefined ? node.localControl()?.view : undefined;
  return view && hasOlderManagers(view) ? view : undefined;
}
