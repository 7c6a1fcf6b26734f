// Streams the progress and the result of a volume's backup or restore to the client, as frames. The progress frames
// keep a long request alive.

import { frameOf, messageOf } from "../base/index.ts";
import { type ArchiveOutcome, type ArchiveStatus, archiveFrames } from "../docker/index.ts";
import { type ArchiveEvent, type ArchiveResult, nodeName } from "../model/index.ts";
import type { LeaderCall } from "./call.ts";
import { type ApiResponse, bytesOf } from "./http.ts";

/** `encode` turns the result into JSON. `id`: the id under which a restore takes its archive. */
export function archiveAnswer<Result>(
  call: LeaderCall,
  events: AsyncIterable<ArchiveEvent<Result>>,
  encode: (result: Result) => unknown = (result) => result,
  id?: string,
): ApiResponse {
  const payloadOf = (event: ArchiveEvent<Result>): Uint8Array => {
    if (event.$case === "bytes") return event.value;
    if (event.$case === "result") return bytesOf(JSON.stringify(encode(event.value)));
    const { step: Step, doneBytes: DoneBytes, totalBytes: TotalBytes } = event.value;
    return bytesOf(JSON.stringify({ ...(id && { ID: id }), Step, DoneBytes, TotalBytes } satisfies ArchiveStatus));
  };
  async function* toFrames(): AsyncGenerator<Uint8Array, void, void> {
    try {
      for await (const event of events) yield frameOf(archiveFrames[event.$case], payloadOf(event));
    } catch (error) {
      yield frameOf(archiveFrames.failure, bytesOf(messageOf(error)));
    }
  }
  const headers = { "Content-Type": "application/octet-stream" };
  const logFields = [call.id === "" ? {} : { volume: call.id }];
  return { status: 200, headers, body: { kind: "stream", stream: toFrames() }, logFields };
}

export function encodeArchiveResult(result: ArchiveResult, call: LeaderCall): ArchiveOutcome {
  const { nodeId: NodeID, aside, quiesced, isWriterDown, warnings: Warnings } = result;
  const node = call.control.view.table("node").get(NodeID);
  return {
    NodeID,
    Hostname: node ? nodeName(node) : NodeID,
    ...(aside && { Previous: aside }),
    ...(result.companions && { With: result.companions.map((each) => encodeArchiveResult(each, call)) }),
    ...(quiesced && { Quiesced: { How: quiesced.how, Duration: quiesced.durationMs * 1e6 } }),
    ...(isWriterDown && { WriterDown: true }),
    Warnings,
  };
}
