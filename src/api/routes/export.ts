// /skep/v1/stacks/{id}/export: a stack with its images and data, as one stream. Docker has no such call.

import { SwarmError } from "../../base/index.ts";
import type { StackExport } from "../../docker/index.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { exportedSourcesOf, Stack, sourceUsesOf } from "../../manager/control/index.ts";
import { type ArchiveEvent, type ArchiveResult, allMountsOf, deepEqual, isBindDirectory } from "../../model/index.ts";
import type { DeployerRule } from "../access/deployer-rules.ts";
import { archiveAnswer, encodeArchiveResult } from "../archive-answer.ts";
import type { LeaderCall } from "../call.ts";
import { decodeName } from "../decode/releases.ts";
import { encodeExport } from "../encode/export.ts";
import { type ApiResponse, bytesOf } from "../http.ts";
import { type Route, streamAtLeader } from "../route.ts";
import { leaderPart } from "../to-leader.ts";
import { requireNodeVolumes } from "../volumes/nodes.ts";
import { learnRecentWrites } from "../volumes/validation.ts";

const pieceBytes = 256 * 1024;

type Event = ArchiveEvent<Omit<ArchiveResult, "nodeId">>;

/** An export reveals what `exec` in each of the stack's services would, so it needs the same rights. */
const readsStack: DeployerRule = {
  check(deployer, call) {
    deployer.requireOwnStack(decodeName("stack", call.id));
    for (const spec of specsOf(call)) deployer.requireRunning(spec);
  },
  specs: (call) => ({ stored: specsOf(call) }),
};

/** Two routes, so that the audit trail tells who has read the secrets. */
export const exportRoutes: readonly Route[] = [
  streamAtLeader("POST", "/skep/v1/stacks/{id}/export", ["export", "stack", "exec", readsStack], (call) =>
    exportStack(call, false),
  ),
  streamAtLeader(
    "POST",
    "/skep/v1/stacks/{id}/export-secrets",
    ["export-secrets", "stack", "exec", readsStack],
    (call) => exportStack(call, true),
  ),
];

async function exportStack(call: LeaderCall, withSecrets: boolean): Promise<ApiResponse> {
  const { view } = call.control;
  // An anonymous volume counts as data only once its node has reported a write.
  await learnRecentWrites(call, specsOf(call));
  const stack = new Stack(view, decodeName("stack", call.id));
  if (stack.services.size === 0)
    throw new SwarmError(
      "NotFound",
      `stack ${stack.name} has no services: 'skep compose create' adds them without starting them`,
    );
  const described = encodeExport(stack, call.rights, withSecrets);
  // A migration between the description and the copy would pair the old code with the new data.
  const requireUnchanged = (): void => {
    const isLocked = view.table("stackLock").get(stack.name) !== undefined;
    if (isLocked || !deepEqual(codeOf(specsOf(call)), code))
      throw new SwarmError(
        "FailedPrecondition",
        `stack ${stack.name} is being deployed or changed: export it afterwards`,
      );
  };
  const code = codeOf(specsOf(call));
  requireUnchanged();
  const confirm = () => learnRecentWrites(call, specsOf(call)).then(requireUnchanged);
  const names = [...sourceUsesOf(view, stack.services.values()).keys()];
  const sources = exportedSourcesOf(
    stack,
    names.length > 0 ? await requireNodeVolumes(call).list({ names, asksRoom: true }) : [],
  );
  const withContent = (wanted: string) =>
    sources.flatMap(({ id, content, nodeId = "" }) => (content === wanted ? { id, nodeId } : []));
  const data = withContent("data");
  // A directory with data gets its own archive, so the archive of the project files around it leaves it out.
  const apart = data.map(({ id }) => id).filter(isBindDirectory);
  const request = { data, files: withContent("files"), apart, isStopped: stack.isStopped, confirm };
  const fromNodes = leaderPart(call, "archives").export(request, call.request.closed());
  const Sources = sources.map(({ id, content, parent, reason }) => ({
    Name: id,
    Content: content,
    ...(parent && { Parent: parent }),
    ...(reason && { Reason: reason }),
  }));
  const events = allEvents({ ...described, Sources }, fromNodes, call);
  const answer = archiveAnswer(call, events, (result) => encodeArchiveResult({ ...result, nodeId: "" }, call));
  return { ...answer, logFields: [{ name: stack.name }] };
}

/** Streams the description, the nodes' archives and the images' blobs. An empty piece ends each. Results come last. */
async function* allEvents(described: StackExport, fromNodes: AsyncIterable<Event>, call: LeaderCall) {
  const piece = (value = new Uint8Array()): Event => ({ $case: "bytes", value });
  const json = bytesOf(JSON.stringify(described));
  for (let at = 0; at < json.length; at += pieceBytes) yield piece(Uint8Array.from(json.subarray(at, at + pieceBytes)));
  yield piece();
  const results: Event[] = [];
  for await (const event of fromNodes)
    if (event.$case === "result") results.push(event);
    else yield event;
  for (const digest of new Set(described.Images.flatMap(({ Blobs }) => Object.keys(Blobs)))) {
    for await (const value of await leaderPart(call, "imageIntake").readBlob(digest))
      if (value.length > 0) yield { $case: "bytes", value } as const;
    yield piece();
  }
  yield* results;
}

/** Leaves out the number of replicas, which an autoscaler may change at any time. */
function codeOf(specs: readonly ServiceSpec[]) {
  return specs.map((spec) => [spec.task, allMountsOf(spec)]);
}

function specsOf({ control, id }: LeaderCall) {
  const stack = new Stack(control.view, id);
  return [...stack.services.values()].map((service) => stack.specOf(service));
}
