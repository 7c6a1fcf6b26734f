// Copies the last lines of a failed task. It runs after the failure is reported, and before the container is removed.

import { childController, isKind, messageOf, millis, orTimeout, SwarmError } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import type { LogLine } from "../../gen/skep/v1/logs.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { logTimestamp, slotDetail } from "../../model/index.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { MakeTaskStep } from "./task-step.ts";

const linesMax = 200;
/** @limit Logs and dashboards: size of the retained log of a failed task */
const keptBytesMax = 64 * 1024;
/** @limit Logs and dashboards: size of one retained log line; longer lines are truncated */
const lineBytesMax = 16 * 1024;
/** What a stored line takes besides its text, at most. */
const overheadBytes = 100;
const readMs = 5_000;
/** Each try at a silent engine delays the removal of the container. */
const triesMax = 3;

type Output = Pick<LogLine, "timestamp" | "isStderr" | "data">;

export const failedLogsStep: MakeTaskStep = (task, { failedLogs, engine, clock }) => {
  if (!failedLogs || (task.assignment.spec?.logDriver ?? task.assignment.logDriver)?.name === "none") return undefined;
  let triesLeft = triesMax;
  const copy = async (signal: AbortSignal): Promise<void> => {
    const reading = childController(signal);
    const silent = () => new SwarmError("Unavailable", "the engine is not responding");
    let output: readonly Output[] = [];
    let end = `skep: the task failed: ${task.status.err.replace(/^task: /, "")}`;
    try {
      output = await orTimeout(clock, readMs, lastOutput(task, engine, reading.signal), silent);
    } catch (error) {
      signal.throwIfAborted();
      if (isKind(error, "Unavailable") && --triesLeft > 0) return;
      end += `; its logs could not be read: ${messageOf(error)}`;
    } finally {
      reading.abort();
    }
    triesLeft = 0;
    const atMs = millis(task.status.timestamp) || clock.now();
    const timestamp = [logTimestamp(atMs), ...output.map((line) => line.timestamp)].reduce((a, b) => (a > b ? a : b));
    const last = { timestamp, isStderr: true, data: cut(Buffer.from(end.replace(/\s+/g, " "))) };
    const { id: taskId, serviceId, slot } = task.assignment;
    const lines = newest([...output, last]).map((line) => ({ ...line, taskId, details: `${slotDetail}=${slot}` }));
    failedLogs.add({ atMs, serviceId, taskId }, lines);
  };
  return {
    follow: (signal) =>
      task.status.state === TaskState.FAILED && triesLeft > 0 && !failedLogs.has(task.id) ? copy(signal) : undefined,
  };
};

async function lastOutput({ status }: LocalTask, engine: Engine, signal: AbortSignal): Promise<readonly Output[]> {
  const id = status.container?.containerId;
  if (!id) return [];
  const output: Output[] = [];
  const options = { follow: false, tail: linesMax, details: true };
  for await (const { timestamp, stream, line } of engine.logs(id, options, signal)) {
    output.push({ timestamp, isStderr: stream === "stderr", data: cut(line) });
  }
  return output;
}

function cut(line: Uint8Array): Buffer {
  return Buffer.concat([line.subarray(0, lineBytesMax), Buffer.from(line.length > lineBytesMax ? "…" : "")]);
}

/** Returns the last lines that fit the bound. */
function newest(lines: readonly Output[]): readonly Output[] {
  let bytes = 0;
  const firstBeyond = lines.findLastIndex(({ data }) => (bytes += data.length + overheadBytes) > keptBytesMax);
  return lines.slice(firstBeyond + 1);
}
