// Sends a request that reads the backup target, and follows its progress.

import { type Query, segment } from "../../client.js";
import type { CommandContext } from "../../command.js";
import { needsNewerManagers } from "../../errors.js";
import { followArchive } from "../volumes/archive-stream.js";
import { dataIdOf } from "../volumes/data-id.js";

export interface TargetRequest {
  /** For the error of an older manager. */
  readonly command: string;
  readonly method: "GET" | "POST";
  readonly path: string;
  readonly query?: Query;
  readonly quiet: boolean;
}

/** The bytes of a dump go to standard output. */
export async function askTarget<Result>(request: TargetRequest, { client, io }: CommandContext): Promise<Result> {
  const { command, method, path, query = {}, quiet } = request;
  const { body } = await client.stream(path, { query }, method).catch(needsNewerManagers(command));
  const frames = followArchive<Result>(body, { io, quiet });
  for (;;) {
    const next = await frames.next();
    if (next.done) return next.value;
    io.stdout.write(next.value);
    await io.stdout.drained?.();
  }
}

export function backupPath(id: string, action: "snapshots" | "plan" | "restore" | "dump" | "forget"): string {
  return `/skep/v1/backups/${segment(dataIdOf(id))}/${action}`;
}
