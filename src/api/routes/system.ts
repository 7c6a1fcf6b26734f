// /_ping, /version, /info, /events and Skep's own status. The engine's response comes with the cluster's part added.

import { encodeClusterInfo, isBelow, type Peer, type SwarmInfo, toJson, versionMin } from "../../docker/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";
import type { Control } from "../../manager/control/index.ts";
import { type Quorum, redactCluster } from "../../model/index.ts";
import { requestEngine } from "../ask-engine.ts";
import { type Call, type LeaderCall, type SharedState } from "../call.ts";
import { readEngineJson } from "../collect.ts";
import { swarmEventStream } from "../events/stream.ts";
import { type ApiResponse, emptyBody, jsonText, textBody } from "../http.ts";
import type { SwarmNodeState } from "../modules.ts";
import { staleWarning } from "../no-leader.ts";
import { forCaller } from "../redact/engine-reads.ts";
import { info as infoRule } from "../redact/engine-rules.ts";
import { seesHost } from "../redact/sight.ts";
import { atLeader, here, type Route } from "../route.ts";
import { lockedText, twoManagersWarning } from "../texts.ts";
import { readFromLeader } from "../to-leader.ts";
import { problemsFromLeader } from "./problems.ts";

/**
 * After this time `/info` and `/version` answer without the engine's or the leader's part, so that neither ever hangs.
 */
const sectionTimeoutMs = 1_000;

export const systemRoutes: readonly Route[] = [
  here("GET", "/_ping", ["read", "engine", "view"], ping),
  here("HEAD", "/_ping", ["read", "engine", "view"], ping),
  here("GET", "/version", ["read", "engine", "view"], version),
  here("GET", "/info", ["read", "engine", "view"], info),
  here("GET", "/events", ["read", "swarm", "view"], swarmEventStream),
  here("GET", "/skep/v1/status", ["read", "node", "view"], status),
  atLeader("GET", "/skep/v1/cluster", ["read", "swarm", "view"], ({ control, rights }: LeaderCall) =>
    jsonText(toJson(clusterPart(control, rights))),
  ),
];

async function status(call: Call): Promise<ApiResponse> {
  const [own, list] = await Promise.all([call.shared.modules.status(), problemsFromLeader(call)]);
  return jsonText(toJson({ ...own, ...(list && { Problems: list.Problems, ProblemsLeftOut: list.LeftOut }) }));
}

async function ping({ request, shared }: Call): Promise<ApiResponse> {
  const { builderVersion } = await shared.engineProbe.known();
  return {
    status: 200,
    headers: {
      "Content-Type": "text/plain; charset=utf-8",
      ...(builderVersion === undefined ? {} : { "Builder-Version": builderVersion }),
      "Cache-Control": "no-cache, no-store, must-revalidate",
      Pragma: "no-cache",
      Swarm: pingState(shared.modules.node.state()),
    },
    body: request.method === "HEAD" ? emptyBody : textBody("OK"),
  };
}

function pingState(state: SwarmNodeState): string {
  if (state.local !== "active") return state.local;
  return state.manager === "no" ? "active/worker" : "active/manager";
}

async function version(call: Call): Promise<ApiResponse> {
  const { shared } = call;
  const engine = await engineJson(call, "/version");
  const ours = { Name: "Skep", Version: shared.options.version, Details: { MinAPIVersion: versionMin } };
  const components: unknown = engine?.["Components"];
  return jsonText(
    toJson({
      Platform: { Name: "" },
      Version: shared.options.version,
      Os: "linux",
      ...engine,
      Components: [...(Array.isArray(components) ? (components as readonly unknown[]) : []), ours],
      ApiVersion: shared.engineProbe.advertised,
      MinAPIVersion: oldestVersion(engine?.["MinAPIVersion"]),
    }),
  );
}

/** The oldest API version of both Skep and the engine, because a client also asks for containers and images. */
function oldestVersion(ofEngine: unknown): string {
  return typeof ofEngine === "string" && isBelow(versionMin, ofEngine) ? ofEngine : versionMin;
}

async function info(call: Call): Promise<ApiResponse> {
  const { shared } = call;
  const [engine, swarm] = await Promise.all([engineJson(call, "/info"), swarmInfo(call)]);
  const { nodeName } = shared.options;
  const text = toJson({
    ...(engine ?? { ID: "", OSType: "linux", ServerVersion: "" }),
    ...(nodeName === undefined ? {} : { Name: nodeName }),
    Swarm: swarm,
    Warnings: warnings(shared, engine, swarm),
  });
  return jsonText(forCaller(call, infoRule, text));
}

function warnings(
  shared: SharedState,
  engine: Readonly<Record<string, unknown>> | undefined,
  swarm: SwarmInfo,
): readonly string[] | null {
  const all: string[] = [];
  const engines: unknown = engine?.["Warnings"];
  if (Array.isArray(engines)) all.push(...engines.map(String));
  if (engine === undefined) all.push(`WARNING: the engine at ${shared.modules.engine.address} is not responding`);
  all.push(...(swarm.Warnings ?? []));
  return all.length === 0 ? null : all;
}

async function swarmInfo(call: Call): Promise<SwarmInfo> {
  const state = call.shared.modules.node.state();
  const active = state.local === "active" ? state : undefined;
  const isManager = active?.manager === "ready";
  const cluster = isManager ? await clusterInfo(call) : undefined;
  return {
    NodeID: "nodeId" in state ? state.nodeId : "",
    NodeAddr: "nodeAddr" in state ? state.nodeAddr : "",
    LocalNodeState: state.local,
    ControlAvailable: isManager,
    Error: swarmErrorText(state),
    RemoteManagers: remoteManagers(active?.managers ?? []),
    ...cluster,
    ...swarmWarnings(isManager ? call.shared.modules.node.quorum() : undefined, cluster),
  };
}

function swarmErrorText(state: SwarmNodeState): string {
  if (state.local === "locked") return lockedText;
  return "error" in state ? state.error : "";
}

function swarmWarnings(quorum: Quorum | undefined, cluster: ClusterPart | undefined): Pick<SwarmInfo, "Warnings"> {
  const all = [
    ...(quorum !== undefined && !quorum.hasLeader ? [staleWarning(quorum)] : []),
    ...(cluster?.Managers === 2 ? [twoManagersWarning] : []),
  ];
  return all.length === 0 ? {} : { Warnings: all };
}

function remoteManagers(
  managers: readonly { readonly nodeId: string; readonly addr: string }[],
): readonly Peer[] | null {
  return managers.length === 0 ? null : managers.map(({ nodeId, addr }) => ({ NodeID: nodeId, Addr: addr }));
}

type ClusterPart = Pick<SwarmInfo, "Nodes" | "Managers" | "Cluster">;

/**
 * From this node if it leads, otherwise from the leader. If there is no leader or it is silent, from this node's own
 * store.
 */
async function clusterInfo(call: Call): Promise<ClusterPart | undefined> {
  const { node } = call.shared.modules;
  const control = node.control();
  if (control) return clusterPart(control, call.rights);
  const ofLeader = await readFromLeader<ClusterPart>(call, "/skep/v1/cluster", sectionTimeoutMs);
  const local = node.localControl();
  return ofLeader ?? (local?.view.cluster && clusterPart(local, call.rights));
}

function clusterPart({ view }: Control, rights: Rights): ClusterPart {
  const cluster = view.cluster && (seesHost(rights) ? view.cluster : redactCluster(view.cluster));
  let managers = 0;
  for (const node of view.table("node").all()) managers += node.spec?.desiredRole === NodeRole.MANAGER ? 1 : 0;
  return {
    Nodes: view.table("node").size,
    Managers: managers,
    ...(cluster && { Cluster: encodeClusterInfo(cluster, view.table("node").size) }),
  };
}

/** The engine's own answer; undefined if it does not come in time. */
async function engineJson(call: Call, path: string): Promise<Readonly<Record<string, unknown>> | undefined> {
  try {
    return await readEngineJson(call.shared.modules, sectionTimeoutMs, path, (get) => requestEngine(call, get));
  } catch {
    return undefined;
  }
}
