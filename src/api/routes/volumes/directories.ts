// /skep/v1/folders/inspect, …/stacks/{name}/data-plan and …/volumes/{path}/convert: bind-mounted directories as data.
// Docker has no such calls.

import {
  type DataPlan,
  type DirectoryConversion,
  decodeService,
  encodeFinding,
  type FolderContent,
  type Reader,
  stackLabel,
} from "../../../docker/index.ts";
import { type Mount, ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  atOnce,
  directoryNodeOf,
  mapInSteps,
  type NodeFacts,
  pinned,
  planConversion,
  Stack,
  specOf,
  validateDataInSteps,
} from "../../../manager/control/index.ts";
import {
  isBindDirectory,
  isDirectoryPath,
  isVolumeName,
  requireGrants,
  stackOf,
  writtenDataOf,
} from "../../../model/index.ts";
import type { DeployerRule } from "../../access/deployer-rules.ts";
import { archiveAnswer } from "../../archive-answer.ts";
import type { LeaderCall } from "../../call.ts";
import { printable, readBody } from "../../decode/body.ts";
import { type ApiResponse, jsonText } from "../../http.ts";
import { atLeader, type Route, streamAtLeader } from "../../route.ts";
import { invalid } from "../../texts.ts";
import { leaderPart } from "../../to-leader.ts";
import { requireNodeVolumes } from "../../volumes/nodes.ts";
import { learnRecentWrites, withNodeFacts } from "../../volumes/validation.ts";

/** @limit Volumes: directories that one deploy compares with their earlier paths */
const namesMax = 1_000;
/** @limit Volumes: mounts per stack that a deploy checks for data changes */
const mountsMax = 2_000;
/** Timeout for a node to inspect a directory for `volume convert`. */
const lookTimeoutMs = 8_000;

/** A deployer learns only about the directories that it may mount. */
const mayMountAll: DeployerRule = {
  check({ rights }, call) {
    const needs = namesIn(call)
      .filter(isBindDirectory)
      .map((path) => ({ what: `the directory ${path}`, grant: `bind=${path}` as const }));
    requireGrants(needs, rights);
  },
};

const plansData: DeployerRule = {
  check(deployer, call) {
    deployer.requireOwnStack(call.id);
    const { allServices: services } = new Stack(deployer.view, call.id);
    for (const spec of specsIn(call)) {
      const name = spec.annotations?.name ?? "";
      const present = services.get(name);
      const mounts = writtenDataOf(spec).map(({ mount }) => mount) as readonly Mount[];
      // The rest of the spec may name networks and secrets that the deploy has yet to make.
      const asked = { annotations: { name, labels: { [stackLabel]: call.id } }, task: { container: { mounts } } };
      deployer.requireAsked(ServiceSpec.fromPartial(asked), present && specOf(deployer.view, present));
    }
  },
  specs: (call) => ({ stored: [], asked: specsIn(call) }),
};

export const directoryRoutes: readonly Route[] = [
  atLeader("POST", "/skep/v1/folders/inspect", ["plan", "volume", "deploy", mayMountAll], inspect),
  atLeader("POST", "/skep/v1/stacks/{id}/data-plan", ["plan", "stack", "deploy", plansData], planData),
  streamAtLeader("POST", "/skep/v1/volumes/{id}/convert", ["convert", "volume", "admin"], convert),
];

async function inspect(call: LeaderCall): Promise<ApiResponse> {
  const names = namesIn(call);
  const describe = (Name: string, facts: NodeFacts): FolderContent => {
    const Content = facts.contentOf(Name);
    return { Name, Content, ...(Content === "files" && { RealPath: facts.realPathOf(Name) }) };
  };
  return jsonText(JSON.stringify(await withNodeFacts(call, (facts) => names.map((name) => describe(name, facts)))));
}

/** Tells a deploy what its new specs would do to the stack's data, and which node has the data of each new service. */
async function planData(call: LeaderCall): Promise<ApiResponse> {
  const { view, turns } = call.control;
  const body = readBody(call.request, "DataPlanRequest");
  const after = await turns.finish(decodeSpecs(body, call.id));
  const stack = new Stack(view, call.id);
  const before = [...stack.allServices.values()].map((service) => specOf(view, service));
  const names = new Set(after.map(({ annotations }) => annotations?.name));
  // These services are not in the new file. They stay, unless the deploy prunes them.
  const others = before.filter(({ annotations }) => !names.has(annotations?.name));
  const ends = new Map(Object.entries(body.textMap("Folders")));
  const pruneFlag = ["--remove-orphans", "--prune"].find((flag) => flag === body.text("PruneFlag"));
  const named = (body.has("Orphans") || body.has("PruneFlag")) && {
    orphans: { names: body.texts("Orphans"), pruneFlag, oneOff: body.text("OneOff") },
  };
  const change = { cause: "deploy", before, after, staying: body.flag("Prune") ? [] : others, ends, ...named } as const;
  if (body.flag("Prune")) await learnRecentWrites(call, others);
  const answer = await withNodeFacts(call, async (facts): Promise<DataPlan> => {
    using state = pinned(view);
    const nodeOf = (spec: ServiceSpec) => {
      const Service = spec.annotations?.name ?? "";
      const NodeID = stack.allServices.has(Service) ? undefined : directoryNodeOf(state, spec, facts);
      return NodeID ? [{ Service, NodeID }] : [];
    };
    const Nodes = (await turns.finish(mapInSteps(after, nodeOf))).flat();
    const findings = await turns.finish(validateDataInSteps(state, change, facts));
    return { Findings: findings.map(encodeFinding), ...(Nodes.length > 0 && { Nodes }) };
  });
  return jsonText(JSON.stringify(answer));
}

function specsIn({ request, id }: LeaderCall): readonly ServiceSpec[] {
  return atOnce(decodeSpecs(readBody(request, "DataPlanRequest"), id));
}

function* decodeSpecs(body: Reader, id: string): Generator<void, readonly ServiceSpec[]> {
  const specs = yield* mapInSteps(body.objects("Services"), (each) => decodeService(each));
  const mounts = specs.flatMap(({ task }) => task?.container?.mounts ?? []);
  if (Math.max(specs.length, mounts.length, Object.keys(body.textMap("Folders")).length) > mountsMax)
    throw invalid(`a request can have at most ${mountsMax} services, mounts and directories`);
  if (specs.some((spec) => stackOf(spec) !== id)) throw invalid("Services: each service needs the label of the stack");
  return specs;
}

function namesIn({ request }: LeaderCall): readonly string[] {
  const names = readBody(request, "FoldersRequest").texts("Names");
  if (names.length > namesMax) throw invalid(`Names: a request can have at most ${namesMax} names`);
  const odd = names.find((name) => !isDirectoryPath(name) && !isVolumeName(name));
  if (odd === undefined) return names;
  throw invalid(`Names: ${JSON.stringify(printable(odd))} is neither an absolute path nor the name of a volume`);
}

/** Turns a bind-mounted directory into a named volume, and makes its services mount that. */
async function convert(call: LeaderCall): Promise<ApiResponse> {
  const { id: directory, query, control, request } = call;
  if (!isDirectoryPath(directory))
    throw invalid(`invalid directory ${JSON.stringify(printable(directory))}: use a path such as ./data`);
  const look = (names: readonly string[]) => requireNodeVolumes(call).list({ names, withinMs: lookTimeoutMs });
  const plan = await planConversion(control.view, { directory, volume: query.get("name") }, look);
  const commit = async (): Promise<DirectoryConversion> => {
    const { hostname, services, composeLines } = await control.volumeRecords.convert(request.id, plan);
    const Services = services.map(({ id, name }) => ({ ID: id, Name: name }));
    return { Volume: plan.volume, Hostname: hostname, Services, Compose: composeLines };
  };
  return archiveAnswer(call, leaderPart(call, "archives").convert(plan, commit, request.closed()));
}
