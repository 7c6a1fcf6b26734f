// Fails a history command, after its output, if the history lacks a part of the requested period.

import type { Coverage } from "../../docker/index.ts";
import { CliError } from "../errors.ts";
import type { Io } from "../io.ts";

/** Fails if the answer lacks a part of the period. */
export function reportCoverage({ Incomplete, SwarmCreatedAt }: Coverage, io: Io): void {
  if (SwarmCreatedAt) io.stderr.write(`The history begins at ${SwarmCreatedAt}, when the swarm was created.\n`);
  if (Incomplete.length > 0) throw new CliError(Incomplete.map((gap) => `WARNING: ${gap}`).join("\n"));
}
