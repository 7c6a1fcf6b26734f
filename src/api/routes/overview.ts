// /skep/v1/overview: a stream of the whole cluster in short rows, and then of its changes. Docker has no such call.

import { sleep } from "../../base/index.ts";
import { type LeaderCall } from "../call.ts";
import { bytesOf } from "../http.ts";
import { viewWithPublicErrors } from "../redact/sight.ts";
import { atLeader, type Route } from "../route.ts";

export const overviewRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/overview", ["read", "swarm", "view"], (call) => ({
    status: 200,
    headers: { "Content-Type": "application/x-ndjson" },
    body: { kind: "stream", stream: batches(call) },
  })),
];

/** The pause between two batches. */
const batchEveryMs = 200;
/** An empty batch is sent after this time, so that a reader can tell a quiet cluster from a lost leader. */
const heartbeatMs = 1_000;
/** After this much work the stream pauses for the same time, so that the leader's other work continues. */
const turnMs = 4;

/** Ends when this manager no longer leads. A manager without a leader sends one batch. */
async function* batches(call: LeaderCall): AsyncGenerator<Uint8Array, void, void> {
  const { control, request, shared } = call;
  const { clock, node } = shared.modules;
  const insight = await shared.modules.insight();
  const visible = viewWithPublicErrors(call);
  const overview = insight.overview(control, visible);
  let sentAtMs = Number.NEGATIVE_INFINITY;
  do {
    const nowMs = clock.now();
    await insight.prepareProblems(control, visible, nowMs, Number.isFinite(sentAtMs));
    let turnAtMs = clock.monotonic();
    let isDue = turnAtMs - sentAtMs >= heartbeatMs;
    let text = "";
    for (const change of overview.changes(nowMs)) {
      isDue = true;
      text += `${JSON.stringify(change)}\n`;
      if (clock.monotonic() - turnAtMs < turnMs) continue;
      yield bytesOf(text);
      text = "";
      await sleep(clock, turnMs);
      turnAtMs = clock.monotonic();
    }
    if (isDue) {
      yield bytesOf(`${text}${JSON.stringify({ At: clock.now() })}\n`);
      sentAtMs = clock.monotonic();
    }
    await sleep(clock, batchEveryMs);
  } while (node.control() === control && !request.closed().aborted);
}
