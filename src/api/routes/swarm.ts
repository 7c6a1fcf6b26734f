// /swarm

import { rpcError, SwarmError } from "../../base/index.ts";
import {
  decodeAvailability,
  decodeSwarmSpec,
  encodeSwarm,
  preserveClusterFields,
  type Reader,
  toJson,
} from "../../docker/index.ts";
import { initialClusterSpec, parseSubnet, redactCluster, validateCluster } from "../../model/index.ts";
import { advertiseAddress, dataPathAddress, listenAddress, parseTcpAddress } from "../addresses.ts";
import { type Call, type LeaderCall } from "../call.ts";
import { readBody } from "../decode/body.ts";
import type { Query } from "../decode/query.ts";
import { type ApiResponse, done, jsonText } from "../http.ts";
import type { InitOptions, JoinOptions } from "../modules.ts";
import { seesHost } from "../redact/sight.ts";
import { atLeader, here, type Route } from "../route.ts";
import {
  alreadyInSwarm,
  checkedUnlockKey,
  invalid,
  joinWithoutToken,
  lockedText,
  notInSwarm,
  unavailable,
} from "../texts.ts";
import { leaveSwarm } from "./leave.ts";

/** Docker's range for the UDP port of the data path. */
const dataPathPortMin = 1024;
const dataPathPortMax = 49_151;

export const swarmRoutes: readonly Route[] = [
  {
    ...atLeader("GET", "/swarm", ["read", "swarm", "view"], inspect),
    forAdmins: { action: "reveal", object: "join tokens", permission: "admin" },
  },
  atLeader("POST", "/swarm/update", ["update", "swarm", "admin"], update),
  atLeader("GET", "/swarm/unlockkey", ["reveal", "unlock key", "admin"], unlockKey),
  here("POST", "/swarm/init", ["init", "swarm", "admin"], init),
  here("POST", "/swarm/join", ["join", "swarm", "admin"], join),
  here("POST", "/swarm/leave", ["leave", "swarm", "admin"], leaveSwarm),
  here("POST", "/swarm/unlock", ["unlock", "swarm", "admin"], unlock),
];

function inspect({ control, rights }: LeaderCall): ApiResponse {
  const { cluster } = control.view;
  if (cluster === undefined) throw new SwarmError("NotFound", "no such cluster");
  return jsonText(
    toJson(encodeSwarm(seesHost(rights) ? cluster : redactCluster(cluster), control.view.table("node").size)),
  );
}

async function update({ control, query, request, version: clientVersion }: LeaderCall): Promise<ApiResponse> {
  const version = query.version("swarm");
  const rotate = {
    worker: rotation(query, "rotateWorkerToken"),
    manager: rotation(query, "rotateManagerToken"),
    unlockKey: rotation(query, "rotateManagerUnlockKey"),
  };
  const stored = control.view.cluster?.spec;
  const present = {
    stored,
    level: control.view.cluster?.level,
    nodes: control.view.table("node").size,
    isPolicyExplicit: query.flag("explicitDataPolicy"),
  };
  const fromRequest = decodeSwarmSpec(readBody(request, "Spec"), present);
  const spec = stored === undefined ? fromRequest : preserveClusterFields(fromRequest, stored, clientVersion);
  await control.cluster.update(request.id, version, spec, rotate);
  return done();
}

/** Answers with the unlock key. Secret, but a client asked for it. "" while managers are not locked. */
function unlockKey({ control }: LeaderCall): ApiResponse {
  return jsonText(JSON.stringify({ UnlockKey: control.cluster.unlockKey() }));
}

function rotation(query: Query, name: string): boolean {
  try {
    return query.flag(name);
  } catch {
    throw invalid(`invalid value for ${name}: ${query.get(name).slice(0, 200)}`);
  }
}

async function init(call: Call): Promise<ApiResponse> {
  const body = readBody(call.request, "InitRequest");
  const { node } = call.shared.modules;
  const forced = body.flag("ForceNewCluster");
  const { local } = node.state();
  // Errors in the request come before those about the node's state. Only "already in a swarm" comes first.
  if (!forced || local === "locked") refuseMember(call);
  const isMember = local !== "inactive";
  const nodeId = await node.init(forced && isMember ? forcedOptions(body, call) : initOptions(body, call));
  return jsonText(JSON.stringify(nodeId));
}

function initOptions(body: Reader, call: Call): InitOptions {
  const interfaces = call.shared.modules.interfaces();
  const listenAddr = listenAddress(parseTcpAddress(body.text("ListenAddr"), "ListenAddr"), interfaces);
  const advertised = advertiseAddrFor(body, call) || body.text("FallbackAdvertiseAddr");
  return commonInitOptions(body, call, {
    listenAddr,
    advertiseAddr: advertiseAddress(advertised, listenAddr, interfaces),
  });
}

/** The address in the request, otherwise the daemon's own setting. */
function advertiseAddrFor(body: Reader, call: Call): string {
  return body.text("AdvertiseAddr") || (call.shared.modules.defaultAdvertiseAddr ?? "");
}

/** The options of a forced new cluster. A member keeps its addresses unless the request names others. */
function forcedOptions(body: Reader, call: Call): InitOptions {
  const interfaces = call.shared.modules.interfaces();
  const requested = body.text("ListenAddr");
  const fromRequest = body.text("AdvertiseAddr");
  const listenAddr = requested && listenAddress(parseTcpAddress(requested, "ListenAddr"), interfaces);
  return commonInitOptions(body, call, {
    listenAddr,
    advertiseAddr: fromRequest && advertiseAddress(fromRequest, listenAddr, interfaces),
  });
}

function commonInitOptions(
  body: Reader,
  call: Call,
  addresses: Pick<InitOptions, "listenAddr" | "advertiseAddr">,
): InitOptions {
  const fromRequest = initialClusterSpec(decodeSwarmSpec(body.object("Spec")));
  const autoLockManagers = fromRequest.encryption?.autoLockManagers || body.flag("AutoLockManagers");
  const spec = { ...fromRequest, encryption: { autoLockManagers } };
  validateCluster(spec);
  return {
    ...addresses,
    dataPathAddr: dataPathAddress(body.text("DataPathAddr"), call.shared.modules.interfaces()),
    dataPathPort: dataPathPort(body.smallCount("DataPathPort")),
    forceNewCluster: body.flag("ForceNewCluster"),
    spec,
    availability: decodeAvailability(body),
    ...addressPool(body),
  };
}

function dataPathPort(port: number): number {
  if (port === 0 || (port >= dataPathPortMin && port <= dataPathPortMax)) return port;
  throw invalid(`invalid port value: ${port}. The valid range is ${dataPathPortMin} - ${dataPathPortMax}`);
}

function addressPool(body: Reader): Pick<InitOptions, "defaultAddressPool" | "subnetSize"> {
  const pool = body.texts("DefaultAddrPool");
  const subnetSize = body.smallCount("SubnetSize");
  for (const subnet of pool) {
    const prefix = parseSubnet(subnet)?.prefix;
    if (prefix === undefined) throw invalid(`invalid CIDR address: ${subnet}`);
    if (prefix > subnetSize) {
      throw invalid(`invalid CIDR: "${subnet}". Subnet size ${subnetSize} is larger than it`);
    }
  }
  if (subnetSize > 29) throw invalid(`subnet mask size ${subnetSize} must not exceed 29`);
  return { defaultAddressPool: pool, subnetSize };
}

async function join(call: Call): Promise<ApiResponse> {
  const body = readBody(call.request, "JoinRequest");
  const { node } = call.shared.modules;
  // A member that reaches no manager may join again, which tells it a manager's new address.
  if (!node.isStranded?.()) refuseMember(call);
  await node.join(joinOptions(body, call));
  return done();
}

function joinOptions(body: Reader, call: Call): JoinOptions {
  const interfaces = call.shared.modules.interfaces();
  const requested = parseTcpAddress(body.text("ListenAddr"), "ListenAddr");
  const remotes = body.texts("RemoteAddrs");
  if (remotes.length === 0) throw invalid("at least 1 RemoteAddr is required to join");
  const listenAddr = listenAddress(requested, interfaces);
  const fromRequest = advertiseAddrFor(body, call);
  return {
    listenAddr,
    advertiseAddr: fromRequest === "" ? "" : advertiseAddress(fromRequest, listenAddr, interfaces),
    dataPathAddr: dataPathAddress(body.text("DataPathAddr"), interfaces),
    remoteAddrs: remotes.map((remote) => parseTcpAddress(remote, "remoteAddr")),
    joinToken: joinToken(body.text("JoinToken")),
    availability: decodeAvailability(body),
  };
}

/** Checks only the form; the manager decides whether the token is valid. The error never repeats it. */
function joinToken(token: string): string {
  if (token === "") throw rpcError("InvalidArgument", `${joinWithoutToken}: 'docker swarm join-token worker' shows it`);
  if (/^SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}$/.test(token)) return token;
  throw new SwarmError("Unknown", "invalid join token");
}

function refuseMember({ shared }: Call): void {
  const { local } = shared.modules.node.state();
  if (local === "locked") throw unavailable(lockedText);
  if (local !== "inactive") throw unavailable(alreadyInSwarm);
}

async function unlock({ request, shared }: Call): Promise<ApiResponse> {
  const key = readBody(request, "UnlockRequest").text("UnlockKey");
  const { local } = shared.modules.node.state();
  if (local === "inactive") throw unavailable(notInSwarm);
  if (local !== "locked") throw new SwarmError("AlreadyExists", "swarm is not locked");
  await shared.modules.node.unlock(checkedUnlockKey(key));
  return done();
}
