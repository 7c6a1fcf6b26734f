// During an upgrade the leader may be of an older release than the manager that a client asks. Such a leader refuses
// newer API versions, and silently ignores newer fields.

import { decodeNodeSpec, decodeService, withoutCleared } from "../docker/index.js";
import { hasOlderManagers, requireStorableNode, requireStorableSpec, type View } from "../manager/control/index.js";
import type { Call } from "./call.js";
import { readBody } from "./decode/body.js";
import { enginePath } from "./engine-path.js";
import type { SwarmNode } from "./modules.js";

/** The newest API version that every release accepts. Only a release of format 1 refuses newer versions. */
const versionOfAll = "1.50";

/** The path with an API version that the leader accepts. */
export function leaderPath(path: string, node: SwarmNode): string {
  return viewInUpgrade(node)?.cluster?.level === 1 ? enginePath(path, versionOfAll) : path;
}

/** Refuses a service with fields that the leader might ignore. A port would otherwise open on all addresses. */
export function refuseNewerService({ request, shared }: Call): void {
  const view = viewInUpgrade(shared.modules.node);
  if (view) requireStorableSpec(view, withoutCleared(decodeService(readBody(request, "ServiceSpec"))));
}

export function refuseNewerNode({ request, shared }: Call): void {
  const view = viewInUpgrade(shared.modules.node);
  if (view) requireStorableNode(view, decodeNodeSpec(readBody(request, "NodeSpec")));
}

/** This manager's own store, if another manager leads and the upgrade is not finished. */
function viewInUpgrade(node: SwarmNode): View | undefined {
  const view = node.control() === undefined ? node.localControl?.()?.view : undefined;
  return view && hasOlderManagers(view) ? view : undefined;
}
