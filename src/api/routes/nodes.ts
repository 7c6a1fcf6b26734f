// /nodes

import { SwarmError } from "../../base/index.ts";
import { decodeNodeSpec, roleNames } from "../../docker/index.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability, NodeRole } from "../../gen/skep/v1/specs.ts";
import { findNode, findUnhomedDirectories } from "../../manager/control/index.ts";
import { type LeaderCall } from "../call.ts";
import { printable, readBody } from "../decode/body.ts";
import { Filters } from "../filters.ts";
import { type ApiResponse, done, jsonText } from "../http.ts";
import { listResponse, objectResponse } from "../list.ts";
import { atLeader, type Route } from "../route.ts";
import { leaderPart } from "../to-leader.ts";

const filterKeys = ["id", "label", "membership", "name", "node.label", "role"];

export const nodeRoutes: readonly Route[] = [
  atLeader("GET", "/nodes", ["read", "node", "view"], list),
  atLeader("GET", "/nodes/{id}", ["read", "node", "view"], inspect),
  atLeader("GET", "/skep/v1/nodes/{id}/paths", ["read", "node", "view"], paths),
  atLeader("POST", "/nodes/{id}/update", ["update", "node", "admin"], update),
  atLeader("DELETE", "/nodes/{id}", ["remove", "node", "admin"], remove),
];

function list({ control, query, shared }: LeaderCall): ApiResponse {
  const filters = Filters.parse(query.get("filters"), filterKeys);
  validateFilterValues(filters);
  const managers = control.managerStatuses.all();
  const nodes = [...control.view.table("node").all()].filter((node) => matches(node, filters));
  return listResponse(nodes, (node) => shared.rows.node(node, managers.get(node.id)));
}

function inspect({ control, id, shared }: LeaderCall): ApiResponse {
  const node = findNode(control.view, id);
  return objectResponse(shared.rows.node(node, control.managerStatuses.all().get(node.id)));
}

async function paths(call: LeaderCall): Promise<ApiResponse> {
  return jsonText(
    JSON.stringify({ Paths: await leaderPart(call, "nodePaths").list(findNode(call.control.view, call.id)) }),
  );
}

async function update({ control, id, query, request, shared }: LeaderCall): Promise<ApiResponse> {
  const version = query.version("node");
  const spec = decodeNodeSpec(readBody(request, "NodeSpec"));
  const { view } = control;
  // A drain must know which directories of a checkout only this node has.
  if (spec.availability === NodeAvailability.DRAIN) await shared.modules.node.leading()?.provisionalHomes?.update();
  const movesDirectories = spec.movesDirectories && spec.availability === NodeAvailability.DRAIN;
  const tasks = movesDirectories ? view.table("task").by("node", findNode(view, id).id) : [];
  // If the drain also moves bind mounts, the swarm starts to track the directories that only this node's tasks write.
  const adopted = await findUnhomedDirectories(view, shared.modules.node.leading()?.volumes, tasks);
  await control.nodes.update(request.id, id, version, spec, adopted);
  return done();
}

async function remove({ control, id, query, request }: LeaderCall): Promise<ApiResponse> {
  await control.nodes.remove(request.id, id, query.looseFlag("force"));
  return done();
}

/** Refuses wrong values of the filters. Docker answers 500 here, and clients' tests compare the text. */
function validateFilterValues(filters: Filters): void {
  for (const role of filters.get("role") ?? []) {
    if (!Object.hasOwn(roleNames, role)) throw new SwarmError("Unknown", `Invalid role filter: '${printable(role)}'`);
  }
  for (const membership of filters.get("membership") ?? []) {
    if (membership !== "accepted" && membership !== "pending") {
      throw new SwarmError("Unknown", `Invalid membership filter: '${printable(membership)}'`);
    }
  }
}

function matches(node: Node, filters: Filters): boolean {
  if (filters === Filters.empty) return true;
  const role = node.spec?.desiredRole === NodeRole.MANAGER ? "manager" : "worker";
  return (
    filters.some("id", (value) => node.id.startsWith(value)) &&
    filters.some("name", (value) => (node.description?.hostname ?? "").startsWith(value)) &&
    filters.some("role", (value) => value === role) &&
    filters.some("membership", (value) => value === "accepted") &&
    filters.labels("label", node.description?.engine?.labels) &&
    filters.labels("node.label", node.spec?.annotations?.labels)
  );
}
