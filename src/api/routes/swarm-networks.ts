// The swarm's networks, served by the leader. networks.ts adds the local networks of the node that the client asked.

import { SwarmError } from "../../base/index.ts";
import { decodeNetwork, encodeNetwork, toJson } from "../../docker/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import type { Network } from "../../gen/skep/v1/objects.ts";
import { findNetwork, realNetworkWarning, type View } from "../../manager/control/index.ts";
import { type NetworkRequest, redactNetwork } from "../../model/index.ts";
import { checkedInWrite, filteredByHandler, removesNetwork } from "../access/deployer-rules.ts";
import { permits } from "../access/permits.ts";
import { type LeaderCall } from "../call.ts";
import { readBody } from "../decode/body.ts";
import { isBefore } from "../decode/until.ts";
import { encodeNetworkDetails } from "../encode/network.ts";
import { networkStatus } from "../encode/network-status.ts";
import { Filters } from "../filters.ts";
import { type ApiResponse, done, jsonText } from "../http.ts";
import { matchesNetworkFilters, networkFilterKeys } from "../network-filters.ts";
import { seesLabelled } from "../redact/sight.ts";
import { atLeader } from "../route.ts";
import { invalid } from "../texts.ts";

/** Nodes ask the leader at these paths, because /networks also includes the engine's networks. */
export const swarmNetworks = {
  list: atLeader("GET", "/skep/v1/networks", ["read", "network", "view"], list),
  inspect: atLeader("GET", "/skep/v1/networks/{id}", ["read", "network", "view"], inspect),
  create: atLeader("POST", "/skep/v1/networks/create", ["create", "network", "deploy", checkedInWrite], create),
  prune: atLeader("POST", "/skep/v1/networks/prune", ["prune", "network", "deploy", filteredByHandler], prune),
  remove: atLeader("DELETE", "/skep/v1/networks/{id}", ["remove", "network", "deploy", removesNetwork], remove),
};

function list({ control: { view }, query, rights }: LeaderCall): ApiResponse {
  const filters = Filters.parse(query.get("filters"), networkFilterKeys);
  const rows = [...view.table("network").all()].filter(
    (row) => isListed(row) && matchesNetworkFilters({ ...row, isUsed: () => isUsed(view, row) }, filters),
  );
  return jsonText(toJson(rows.map((row) => encodeNetwork({ row: shown(rights, row), containers: null }))));
}

function shown(rights: Rights, row: Network): Network {
  return seesLabelled(rights, row.labels) ? row : redactNetwork(row);
}

/** Whether lists show the network. Docker leaves out the networks that every engine has. */
function isListed({ predefined, removedAt }: Network): boolean {
  return !predefined && removedAt === undefined;
}

/** Whether services or tasks have addresses in the network, or will get some. */
function isUsed(view: View, { id, spec, nodeLocal }: Network): boolean {
  if (nodeLocal) return [...view.table("task").all()].some(({ networkIds }) => networkIds.includes(id));
  if (spec?.ingress) return true;
  for (const { owner, endedAt } of view.table("address").by("network", id)) {
    if (owner?.$case !== "nodeId" && endedAt === undefined) return true;
  }
  return false;
}

function inspect({ control: { view }, id, query, rights }: LeaderCall): ApiResponse {
  const requested = { nodeId: query.get("node"), isVerbose: query.flag("verbose") };
  const row = shown(rights, findNetwork(view, id));
  const status = query.flag("status") ? networkStatus(view, row) : undefined;
  return jsonText(toJson(encodeNetwork({ ...encodeNetworkDetails(view, row, requested), status })));
}

async function create({ control, request }: LeaderCall): Promise<ApiResponse> {
  const id = await control.networks.create(request.id, decodeNetworkRequest(request));
  const Warning = realNetworkWarning(control.view, control.view.table("network").get(id)) ?? "";
  return jsonText(toJson({ Id: id, Warning }), 201);
}

function decodeNetworkRequest(request: LeaderCall["request"]): NetworkRequest {
  const { name, driver, labels, spec, isWithoutIpv4, configFrom } = decodeNetwork(readBody(request, "CreateRequest"));
  if (isWithoutIpv4) throw invalid("IPv4 cannot be disabled in a Swarm scoped network");
  return { name, driver: driver || "overlay", labels, spec, configFrom };
}

async function remove({ control, id, request }: LeaderCall): Promise<ApiResponse> {
  await control.networks.remove(request.id, id);
  return done(204);
}

/** Removes all unused networks. One that gets used meanwhile stays. */
async function prune(call: LeaderCall): Promise<ApiResponse> {
  const { control, query, request, shared } = call;
  const mayRemove = permits(call, (deployer, row: Network) => deployer.requireNetwork(row, false));
  const filters = Filters.parse(query.get("filters"), ["label", "label!", "until"]);
  const isOld = isBefore(filters.get("until"), shared.modules.clock.now());
  const isExcluded = ({ labels }: Network) => filters.get("label!") !== undefined && filters.labels("label!", labels);
  const rows = [...control.view.table("network").all()]
    .filter((row) => isListed(row) && !row.spec?.ingress && mayRemove(row))
    .filter((row) => isOld(row.meta?.createdAt) && filters.labels("label", row.labels) && !isExcluded(row));
  const names: string[] = [];
  for (const { id, name } of rows) {
    try {
      await control.networks.remove(`${request.id}/${id}`, id);
      names.push(name);
    } catch (error) {
      const isUsedOrGone = error instanceof SwarmError && ["FailedPrecondition", "NotFound"].includes(error.kind);
      if (!isUsedOrGone) throw error;
    }
  }
  return jsonText(toJson({ NetworksDeleted: names }));
}
