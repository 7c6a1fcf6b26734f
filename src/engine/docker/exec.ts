// Runs a process in a container with Docker's calls: create, start on a raw connection, resize, and inspect.

import type { Socket } from "node:net";
import {
  type Clock,
  isKind,
  own,
  SwarmError,
  singleChunk,
  sleep,
  tryParseJson,
  Wake,
  writeAndFree,
} from "../../base/index.ts";
import { bounds } from "../bounds.ts";
import type { ExecConfig, ExecProcess } from "../exec.ts";
import { deadlineError } from "./errors.ts";
import { type Call, type EngineResponse, path, type RawConnection } from "./http.ts";
import { guardedInput, guardProcess } from "./input-guard.ts";
import { object, text } from "./json.ts";
import { frames } from "./logs.ts";

/** The engine may end the output a moment before it knows the exit code. */
export const exitTimeoutMs = 30_000;
export const exitPollMs = 20;

export interface ExecCalls {
  readonly clock: Clock;
  send(method: string, to: string, call: Call): Promise<EngineResponse>;
  upgrade(to: string, call: Call): Promise<RawConnection>;
}

export async function startExec(config: ExecConfig, calls: ExecCalls, signal: AbortSignal): Promise<ExecProcess> {
  const { containerId, argv: Cmd, env: Env, user: User, dir: WorkingDir, hasInput, terminal, detaches } = config;
  const call = { what: `exec in ${containerId}`, signal, quick: false, boundMs: bounds.workMs };
  const tty = terminal && { Tty: true, ConsoleSize: [terminal.rows, terminal.columns] };
  const body = {
    Cmd,
    Env,
    User,
    WorkingDir,
    AttachStdin: hasInput,
    AttachStdout: !detaches,
    AttachStderr: !detaches,
    ...tty,
    ...(config.isPrivileged && { Privileged: true }),
  };
  const created = await calls.send("POST", path`/containers/${containerId}/exec`, { ...call, body });
  const id = text(object(tryParseJson(created.body))["Id"]);
  if (detaches) {
    await calls.send("POST", path`/exec/${id}/start`, { ...call, body: { Detach: true } });
    const output = asStdout(singleChunk(new Uint8Array()));
    return { output, write: async () => {}, endInput: () => {}, resize: async () => {}, exitCode: async () => 0 };
  }
  const connection = await calls.upgrade(path`/exec/${id}/start`, { ...call, body: { ...tty } });
  const streams = streamsOf(connection, config);
  // An engine forgets its execs when it restarts, although live restore keeps their processes.
  let knownPid: number | undefined;
  const pid = async () => (knownPid ??= await waitForPid(id, calls, call));
  const guard = async () => guardProcess(connection.socket, await pid(), containerId);
  // If the connection breaks, the guard kills the process, so that it does not take half of its input for the whole.
  const isGuarded = config.endsWithClient && hasInput && !terminal;
  return {
    ...streams,
    ...(isGuarded && guardedInput(connection.socket, streams, guard, { atOnce: true })),
    resize: async ({ rows: h, columns: w }) => {
      await calls.send("POST", path`/exec/${id}/resize`, { ...call, query: { h, w } });
    },
    pid,
    exitCode: () => waitForExitCode(id, containerId, calls, call),
  };
}

export function streamsOf(
  { socket, ended }: RawConnection,
  { terminal }: ExecConfig,
): Omit<ExecProcess, "resize" | "exitCode"> {
  const chunks = readChunks(socket, ended);
  return {
    output: terminal ? asStdout(chunks) : frames(chunks),
    write: (bytes) => new Promise((resolve) => (socket.writable ? writeAndFree(socket, bytes, resolve) : resolve())),
    endInput: () => void socket.end(),
  };
}

/** The engine resets the connection if the process left input unread. Node's own iterator would then drop output. */
async function* readChunks(socket: Socket, ended: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
  const wake = new Wake();
  for (const event of ["readable", "end", "close"]) socket.on(event, () => wake.notify());
  for (;;) {
    ended.throwIfAborted();
    const chunk = socket.read() as Buffer | null;
    if (chunk !== null) yield own(chunk);
    else if (socket.readableEnded || socket.destroyed) return;
    else await wake.next();
  }
}

async function* asStdout(chunks: AsyncIterable<Uint8Array>): ExecProcess["output"] {
  for await (const payload of chunks) yield { stream: "stdout", payload };
}

/** The engine accepts the connection before it starts the process. */
async function waitForPid(id: string, calls: ExecCalls, call: Call): Promise<number | undefined> {
  const { clock } = calls;
  const untilMs = clock.monotonic() + exitTimeoutMs;
  while (clock.monotonic() < untilMs) {
    const { body } = await calls.send("GET", path`/exec/${id}/json`, call);
    const { Running, ExitCode, Pid } = object(tryParseJson(body));
    if (Running === false && typeof ExitCode === "number") break;
    if (typeof Pid === "number" && Pid > 0) return Pid;
    await sleep(clock, exitPollMs, call.signal);
  }
  return undefined;
}

async function waitForExitCode(id: string, containerId: string, calls: ExecCalls, call: Call): Promise<number> {
  const { clock } = calls;
  const untilMs = clock.monotonic() + exitTimeoutMs;
  while (clock.monotonic() < untilMs) {
    const { body } = await calls.send("GET", path`/exec/${id}/json`, call).catch(async (error: unknown) => {
      throw isKind(error, "NotFound") ? await forgottenError(containerId, calls, call) : error;
    });
    const { Running, ExitCode } = object(tryParseJson(body));
    if (Running === false && typeof ExitCode === "number") return ExitCode;
    await sleep(clock, exitPollMs, call.signal);
  }
  throw deadlineError(call.what, exitTimeoutMs);
}

/** Says why the engine no longer knows an exec. */
async function forgottenError(containerId: string, calls: ExecCalls, call: Call): Promise<SwarmError> {
  const response = await calls
    .send("GET", path`/containers/${containerId}/json`, call)
    .catch((error: unknown) => (isKind(error, "NotFound") ? undefined : Promise.reject(error)));
  return object(object(tryParseJson(response?.body ?? ""))["State"])["Running"] === true
    ? new SwarmError("Unavailable", "the engine or the container has restarted, and the command may still be running")
    : new SwarmError("Aborted", "the task's container has exited");
}
