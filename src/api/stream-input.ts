// Forwards a streamed request body to the leader as the standard input of an exec. The client sends one long request,
// so its throughput does not depend on its round-trip time.

import { childController, tryParseJson } from "../base/index.ts";
import type { ExecHandle } from "../model/index.ts";
import type { Call, HandlerResult } from "./call.ts";
import { collect } from "./collect.ts";
import { Query } from "./decode/query.ts";
import { currentLeader } from "./leader-watch.ts";
import type { LeaderRoute } from "./route.ts";
import { invalid } from "./texts.ts";
import { callLeader } from "./to-leader.ts";

/** A request of this size shares the connection to the leader, which keeps its order. */
const forwardedBytesMax = 60 * 1024;
const forwardedMax = 16;
/** A leader that has stalled refuses a request once. The offsets keep input from arriving twice. */
const triesMax = 3;
const pieceDone = new Error("the chunk has been acknowledged");

interface InputRoutes {
  readonly input: LeaderRoute;
  readonly close: LeaderRoute;
  /** The caller's exec, while this manager leads. */
  readonly execHere: (call: Call) => ExecHandle;
}

/** Ends the input only after a whole body, so that a broken upload does not look like the end of a file. */
export async function streamInput(call: Call, { input, close, execHere }: InputRoutes): Promise<HandlerResult> {
  const { upload } = call.request;
  if (upload === undefined) throw invalid("this socket does not support streaming: send the input in chunks");
  const isLocal = currentLeader(call.shared.modules.node)?.at === "here";
  // The first piece is empty. It refuses a wrong caller before any wait for the body.
  const sending = [send(call, input, 0, new Uint8Array(0))];
  /** Waits until at most `count` pieces are on their way. Resolves with the first refusal. */
  const settle = async (count: number): Promise<HandlerResult | undefined> => {
    while (sending.length > count) {
      const refusal = await sending.shift();
      if (refusal) return refusal;
    }
    return undefined;
  };
  const writeHere = async (chunk: Uint8Array, at: number) => execHere(call).write(at, chunk, call.request.closed());
  let offset = 0;
  let refusal = await settle(0);
  if (refusal) return refusal;
  for await (const chunk of upload) {
    const end = offset + chunk.length;
    // On the leader itself, the chunk goes straight to the exec, which is cheaper than a request. If that fails, the
    // request below finds the reason.
    if (isLocal && (await writeHere(chunk, offset).catch(() => 0)) >= end) {
      offset = end;
      continue;
    }
    const pieceBytes = isLocal ? chunk.length : forwardedBytesMax;
    for (let at = 0; at < chunk.length; at += pieceBytes) {
      const sent = send(call, input, offset + at, chunk.subarray(at, at + pieceBytes));
      sent.catch(() => undefined);
      sending.push(sent);
      if ((refusal = await settle(isLocal ? 0 : forwardedMax))) return refusal;
    }
    offset = end;
  }
  return (await settle(0)) ?? ask(call, close, "", new Uint8Array(0));
}

/** Offers the piece until the command has taken it. Resolves with the leader's response if that is a refusal. */
async function send(call: Call, route: LeaderRoute, offset: number, piece: Uint8Array) {
  for (;;) {
    const answer = await ask(call, route, `offset=${offset}&early=1`, piece);
    if ("passToEngine" in answer || answer.status !== 200) return answer;
    const { Offset } = tryParseJson(await collect(answer.body)) as { readonly Offset: number };
    if (Offset >= offset + piece.length) return undefined;
  }
}

async function ask(call: Call, route: LeaderRoute, query: string, body: Uint8Array): Promise<HandlerResult> {
  const { upload: _, ...plain } = call.request;
  // Each piece has a signal of its own, so that no listener stays on that of the upload.
  let piece: AbortController | undefined;
  const closed = (): AbortSignal => (piece ??= childController(call.request.closed())).signal;
  const request = { ...plain, path: route.path.replace("{id}", encodeURIComponent(call.id)), query, body, closed };
  try {
    for (let tries = 1; ; tries++) {
      const answer = await callLeader({ ...call, request, query: new Query(query) }, route);
      if ("passToEngine" in answer || answer.status !== 503 || tries === triesMax) return answer;
    }
  } finally {
    piece?.abort(pieceDone);
  }
}
