// /skep/v1/problems: the leader's list of what is wrong in the swarm. Docker has no such call.

import { type ProblemFilter, type ProblemList, toJson } from "../../docker/index.ts";
import type { Call, LeaderCall } from "../call.ts";
import { jsonText } from "../http.ts";
import { viewWithPublicErrors } from "../redact/sight.ts";
import { atLeader, type Route } from "../route.ts";
import { readFromLeader } from "../to-leader.ts";

const path = "/skep/v1/problems";
/** Timeout for `system status` to fetch the leader's problems. */
const leaderAnswerMs = 3_000;

export const problemRoutes: readonly Route[] = [
  atLeader("GET", path, ["read", "swarm", "view"], async (call) => {
    const { query } = call;
    const filter = { kind: query.get("kind"), node: query.get("node"), service: query.get("service") };
    return jsonText(toJson(await problemsFor(call, filter)));
  }),
];

/** Also works without a leader. Undefined: no leader has sent a list, or this node is not a manager. */
export async function problemsFromLeader(call: Call): Promise<ProblemList | undefined> {
  const control = call.shared.modules.node.control();
  return control ? problemsFor({ ...call, control }, {}) : readFromLeader(call, path, leaderAnswerMs);
}

async function problemsFor(call: LeaderCall, filter: ProblemFilter): Promise<ProblemList> {
  const insight = await call.shared.modules.insight();
  const visible = viewWithPublicErrors(call);
  const nowMs = call.shared.modules.clock.now();
  await insight.prepareProblems(call.control, visible, nowMs);
  return insight.problems(call.control, visible, filter, nowMs);
}
