// /skep/v1/folders/inspect and /skep/v1/volumes/{path}/convert: bind folders as data. Docker has no such calls.

import { type FolderContent, type FolderConversion } from "../../../docker/index.js";
import { NodeState } from "../../../gen/skep/v1/objects.js";
import { planConversion, type View } from "../../../manager/control/index.js";
import {
  isBindFolder,
  isBlankFolder,
  isFolderPath,
  isVolumeName,
  type NodeCopies,
  requireGrants,
} from "../../../model/index.js";
import type { DeployerRule } from "../../access/deployer-rules.js";
import { archiveAnswer } from "../../archive-answer.js";
import type { LeaderCall } from "../../call.js";
import { printable, readBody } from "../../decode/body.js";
import { type ApiResponse, jsonText } from "../../http.js";
import { atLeader, type Route, streamAtLeader } from "../../route.js";
import { invalid } from "../../texts.js";
import { leaderPart } from "../../to-leader.js";
import { requireNodeVolumes } from "../../volumes/nodes.js";

/** @limit Volumes: folders that one deploy compares with their earlier paths */
const namesMax = 1_000;
/** @limit Volumes: a node's time to look at the folders of a deploy or a conversion */
const lookTimeoutMs = 8_000;

/** A deployer learns only about the folders that it may mount. */
const mayMountAll: DeployerRule = {
  check({ rights }, call) {
    const needs = namesIn(call)
      .filter(isBindFolder)
      .map((path) => ({ what: `the folder ${path}`, grant: `bind=${path}` as const }));
    requireGrants(needs, rights);
  },
};

export const folderRoutes: readonly Route[] = [
  atLeader("POST", "/skep/v1/folders/inspect", ["plan", "volume", "deploy", mayMountAll], inspect),
  streamAtLeader("POST", "/skep/v1/volumes/{id}/convert", ["convert", "volume", "admin"], convert),
];

async function inspect(call: LeaderCall): Promise<ApiResponse> {
  const names = namesIn(call);
  const answers = names.length === 0 ? [] : await requireNodeVolumes(call).list({ names, withinMs: lookTimeoutMs });
  return jsonText(JSON.stringify(names.map((name) => contentOf(call.control.view, name, answers))));
}

function namesIn({ request }: LeaderCall): readonly string[] {
  const names = readBody(request, "FoldersRequest").texts("Names");
  if (names.length > namesMax) throw invalid(`Names: a request has at most ${namesMax} names`);
  const odd = names.find((name) => !isFolderPath(name) && !isVolumeName(name));
  if (odd === undefined) return names;
  throw invalid(`Names: ${JSON.stringify(printable(odd))} is neither an absolute path nor the name of a volume`);
}

function contentOf(view: View, Name: string, answers: readonly NodeCopies[]): FolderContent {
  const copies = answers.flatMap(({ copies = [] }) => copies.filter(({ name }) => name === Name));
  const filled = copies.find((copy) => !isBlankFolder(copy));
  if (filled) return { Name, Content: "files", RealPath: filled.realPath ?? Name };
  const home = view.table("volume").get(Name)?.home;
  const isUnknown = home
    ? !answers.some(({ node, unanswered }) => node.id === home && !unanswered)
    : answers.some(
        ({ node, unanswered }) => unanswered && node.description?.engine && node.status?.state !== NodeState.DOWN,
      );
  return { Name, Content: isUnknown ? "unknown" : copies.length > 0 ? "blank" : "missing" };
}

async function convert(call: LeaderCall): Promise<ApiResponse> {
  const { id: folder, query, control, request } = call;
  if (!isFolderPath(folder))
    throw invalid(`invalid folder ${JSON.stringify(printable(folder))}: use a path such as ./data`);
  const look = (names: readonly string[]) => requireNodeVolumes(call).list({ names, withinMs: lookTimeoutMs });
  const plan = await planConversion(control.view, { folder, volume: query.get("name") }, look);
  const commit = async (): Promise<FolderConversion> => {
    const { hostname, services, composeLines } = await control.volumeRecords.convert(request.id, plan);
    const Services = services.map(({ id, name }) => ({ ID: id, Name: name }));
    return { Volume: plan.volume, Hostname: hostname, Services, Compose: composeLines };
  };
  return archiveAnswer(call, leaderPart(call, "archives").convert(plan, commit, request.closed()));
}
