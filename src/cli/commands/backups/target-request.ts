// Sends a request that reads the backup target, and follows its progress.

import { invariant } from "../../../base/index.ts";
import { type Query, segment } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { followArchive } from "../volumes/archive-stream.ts";
import { dataIdOf } from "../volumes/data-id.ts";

export interface TargetRequest {
  readonly method: "GET" | "POST";
  readonly path: string;
  readonly query?: Query;
  readonly quiet: boolean;
  readonly signal?: AbortSignal;
}

/** The bytes of a dump or a file go to standard output. */
export async function askTarget<Result>(request: TargetRequest, context: CommandContext): Promise<Result> {
  const { stdout } = context.io;
  const { bytes, result } = streamFromTarget<Result>(request, context);
  for await (const chunk of bytes) {
    stdout.write(chunk);
    await stdout.drained?.();
  }
  return result();
}

/** `bytes` throws unless the answer was complete. The result is known after them. */
export function streamFromTarget<Result>(
  { method, path, query = {}, quiet, signal }: TargetRequest,
  { client, io }: CommandContext,
): { readonly bytes: AsyncIterable<Uint8Array>; readonly result: () => Result } {
  let end: { readonly result: Result } | undefined;
  async function* read(): AsyncIterable<Uint8Array> {
    const options = { query, ...(signal && { signal }) };
    const { body } = await client.stream(path, options, method);
    end = { result: yield* followArchive<Result>(body, { io, quiet }) };
  }
  const result = (): Result => {
    invariant(end, "the bytes are read before the result");
    return end.result;
  };
  return { bytes: read(), result };
}

type Action = "snapshots" | "plan" | "restore" | "restore-path" | "dump" | "files" | "download" | "forget";

export function backupPath(id: string, action: Action): string {
  return `/skep/v1/backups/${segment(dataIdOf(id))}/${action}`;
}
