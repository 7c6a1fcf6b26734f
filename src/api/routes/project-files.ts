// /skep/v1/folders/locate: tells a deploy which paths of its project it must send. Docker has no such call.

import type { PathPresence } from "../../docker/index.js";
import { AccessRole, type Rights } from "../../gen/skep/v1/access.js";
import { countPath } from "../../manager/control/index.js";
import { isFolderPath, isGranted, parseConstraints } from "../../model/index.js";
import { filteredByHandler } from "../access/deployer-rules.js";
import type { LeaderCall } from "../call.js";
import { printable, readBody } from "../decode/body.js";
import { type ApiResponse, jsonText } from "../http.js";
import { atLeader, type Route } from "../route.js";
import { invalid } from "../texts.js";
import { requireNodeVolumes } from "../volumes/nodes.js";

/** @limit Stacks: paths of the project that one deploy looks for on the nodes */
const pathsMax = 1_000;
/** @limit Stacks: timeout for a node to look for the paths of a project */
const lookTimeoutMs = 8_000;

export const projectFileRoutes: readonly Route[] = [
  atLeader("POST", "/skep/v1/folders/locate", ["plan", "volume", "deploy", filteredByHandler], locate),
];

async function locate(call: LeaderCall): Promise<ApiResponse> {
  const listed = readBody(call.request, "PathsRequest").objects("Paths");
  if (listed.length > pathsMax) throw invalid(`Paths: a request has at most ${pathsMax} paths`);
  const questions = listed.map((each) => ({
    path: each.text("Name"),
    constraints: parseConstraints(each.texts("Constraints")),
  }));
  const odd = questions.find(({ path }) => !isFolderPath(path));
  if (odd) throw invalid(`Paths: ${JSON.stringify(printable(odd.path))} is no absolute path`);
  // A deployer learns only about the paths that it may mount.
  const names = [...new Set(questions.map(({ path }) => path))].filter((path) => mayMount(call.rights, path));
  const answers = names.length === 0 ? [] : await requireNodeVolumes(call).list({ names, withinMs: lookTimeoutMs });
  const found = questions.map((question): PathPresence => {
    const known = names.includes(question.path) ? answers : undefined;
    const { having, lacking, unknown, isLaid, stacks, obstacle } = countPath(call.control.view, question, known);
    return {
      Name: question.path,
      Having: having,
      Lacking: lacking,
      Unknown: unknown,
      Laid: isLaid,
      Stacks: stacks,
      ...(obstacle && { Obstacle: obstacle }),
    };
  });
  return jsonText(JSON.stringify(found));
}

function mayMount({ role, grants }: Rights, path: string): boolean {
  return role === AccessRole.ADMIN || isGranted(grants, `bind=${path}:ro`);
}
