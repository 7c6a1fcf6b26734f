// Connects to the main process of a container, before or after its start.

import { existsSync } from "node:fs";
import type { Socket } from "node:net";
import { SwarmError, sleep, tryParseJson } from "../../base/index.ts";
import type { SocketAddress } from "../address.ts";
import { bounds } from "../bounds.ts";
import type { ExecConfig, ExecProcess } from "../exec.ts";
import { deadlineError } from "./errors.ts";
import { type ExecCalls, exitPollMs, exitTimeoutMs, streamsOf } from "./exec.ts";
import { path } from "./http.ts";
import { guardContainer, guardedInput } from "./input-guard.ts";
import { object } from "./json.ts";

/** The default keys would swallow Ctrl-P, with which a shell recalls a line. */
const detachKeys = "ctrl-^,ctrl-@,ctrl-^,ctrl-@,ctrl-^,ctrl-@";
/** More than the unread output that the engine and the kernel can buffer for a program that has ended. */
const restBytesMax = 16 * 1024 * 1024;
const lookEveryMs = 200;

export async function attach(
  config: ExecConfig,
  start: () => Promise<void> | undefined,
  calls: ExecCalls & { readonly address: SocketAddress },
  signal: AbortSignal,
): Promise<ExecProcess> {
  const { containerId: id, hasInput, terminal } = config;
  const call = { what: `attach to ${id}`, signal, quick: false, boundMs: bounds.workMs };
  const state = async () =>
    object(object(tryParseJson((await calls.send("GET", path`/containers/${id}/json`, call)).body))["State"]);
  const query = { stream: 1, stdout: 1, stderr: 1, stdin: Number(hasInput), detachKeys };
  const connection = await calls.upgrade(path`/containers/${id}/attach`, { ...call, query });
  const { socket } = connection;
  // The start follows the attach, so that no output is missed. `start` returns undefined if it happened earlier.
  const starting = start();
  await starting;
  const { Running, Pid } = await state();
  // The engine would wait for the next start.
  if (!starting && !Running) throw new SwarmError("FailedPrecondition", "the command is not running");
  readRestAfterExit(socket, Number(Pid), calls);
  const streams = streamsOf(connection, config);
  // If the connection breaks, the guard kills the container, so that it does not take half of its input for the whole.
  const guard = () => guardContainer(socket, calls.address, id);
  return {
    ...streams,
    ...(!terminal && guardedInput(socket, streams, guard)),
    resize: async ({ rows: h, columns: w }) => {
      await calls.send("POST", path`/containers/${id}/resize`, { ...call, query: { h, w } });
    },
    async exitCode() {
      for (const endMs = calls.clock.monotonic() + exitTimeoutMs; calls.clock.monotonic() < endMs;) {
        const { Status, ExitCode } = await state();
        if (Status === "exited") return Number(ExitCode);
        await sleep(calls.clock, exitPollMs, signal);
      }
      throw deadlineError(call.what, exitTimeoutMs);
    },
  };
}

/** Takes the rest of the output at once when the program has ended. After 2 s, the engine drops what nobody has read. */
function readRestAfterExit(socket: Socket, pid: number, calls: ExecCalls): void {
  if (socket.destroyed) return;
  if (existsSync(`/proc/${pid}`))
    return void calls.clock.after(lookEveryMs, () => readRestAfterExit(socket, pid, calls));
  // Asking for more than the socket has raises the size of its buffer.
  const rest = socket.read(restBytesMax) as Buffer | null;
  if (rest) socket.unshift(rest);
}
