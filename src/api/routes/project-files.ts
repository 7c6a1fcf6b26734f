// Tells a deploy which project files the nodes have, and which the last deploy has sent. Docker has no such calls.

import type { PathPresence } from "../../docker/index.ts";
import { AccessRole, type Rights } from "../../gen/skep/v1/access.ts";
import { countPath, stacksMounting } from "../../manager/control/index.ts";
import { hiddenValue, isDirectoryPath, isGranted, managesStack, parseConstraints } from "../../model/index.ts";
import { type DeployerRule, filteredByHandler } from "../access/deployer-rules.ts";
import type { LeaderCall } from "../call.ts";
import { printable, readBody } from "../decode/body.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { atLeader, type Route } from "../route.ts";
import { invalid } from "../texts.ts";
import { leaderPart } from "../to-leader.ts";
import { requireNodeVolumes } from "../volumes/nodes.ts";

/** @limit Stacks: paths of the project that one deploy looks for on the nodes */
const pathsMax = 1_000;
/** Timeout for a node to look for the paths of a project. */
const lookTimeoutMs = 8_000;

const ownStack: DeployerRule = {
  check: (deployer, { query }) => deployer.requireStack("the image", query.get("stack") || undefined),
};

export const projectFileRoutes: readonly Route[] = [
  atLeader("POST", "/skep/v1/folders/locate", ["plan", "volume", "deploy", filteredByHandler], locate),
  atLeader("GET", "/skep/v1/images/files", ["read", "image", "deploy", ownStack], download),
];

async function locate(call: LeaderCall): Promise<ApiResponse> {
  const listed = readBody(call.request, "PathsRequest").objects("Paths");
  if (listed.length > pathsMax) throw invalid(`Paths: a request has at most ${pathsMax} paths`);
  const questions = listed.map((each) => ({
    path: each.text("Name"),
    constraints: parseConstraints(each.texts("Constraints")),
    lists: each.flag("List"),
  }));
  const odd = questions.find(({ path }) => !isDirectoryPath(path));
  if (odd) throw invalid(`Paths: ${JSON.stringify(printable(odd.path))} is not an absolute path`);
  // A deployer learns only about the paths that it may mount, and the files that its own tasks can already read.
  const isVisible = ({ path, lists }: (typeof questions)[number]) =>
    mayMount(call.rights, path) ||
    (lists && stacksMounting(call.control.view, path).some((stack) => managesStack(call.rights, stack)));
  const names = [...new Set(questions.filter(isVisible).map(({ path }) => path))];
  const query = { names, listsFiles: questions.some(({ lists }) => lists), withinMs: lookTimeoutMs };
  const answers = names.length === 0 ? [] : await requireNodeVolumes(call).list(query);
  const found = questions.map((question): PathPresence => {
    const known = names.includes(question.path) ? answers : undefined;
    const { having, lacking, unknown, isSynced, isWritten, marks, entries, stacks } = countPath(
      call.control.view,
      question,
      known,
    );
    return {
      Name: question.path,
      // The numbers of nodes that have files at the path, have none, or did not respond.
      Having: having,
      Lacking: lacking,
      Unknown: unknown,
      // Whether a deploy has synced project files into the path.
      Laid: isSynced,
      Stacks: stacks.map((stack) => (managesStack(call.rights, stack) ? stack : hiddenValue)),
      // A mark identifies a node's directory, so the client can tell whether it is its own checkout.
      ...(marks.length > 0 && { Marks: marks }),
      ...(isWritten && { Written: true }),
      ...(question.lists && { Entries: entries }),
    };
  });
  return jsonText(JSON.stringify(found));
}

async function download(call: LeaderCall): Promise<ApiResponse> {
  const { query } = call;
  const part = query.get("part");
  if (part !== "config" && part !== "layer")
    throw invalid(`invalid part ${JSON.stringify(printable(part))}: use config or layer`);
  const wanted = { part, digest: query.get("digest"), readsIndex: query.flag("indexed") } as const;
  const stream = await leaderPart(call, "imageIntake").readSentFiles(query.get("stack"), query.get("name"), wanted);
  return { status: 200, headers: { "Content-Type": "application/gzip" }, body: { kind: "stream", stream } };
}

function mayMount({ role, grants }: Rights, path: string): boolean {
  return role === AccessRole.ADMIN || isGranted(grants, `bind=${path}:ro`);
}
