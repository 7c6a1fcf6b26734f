// `skep service port-forward`: listens on this machine's loopback, and carries each connection to a task as an exec.

import { once, setMaxListeners } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { gathered } from "../../../base/host/index.ts";
import { drained, escapeControls, messageOf, onAbort, untilAborted, writeAndFree } from "../../../base/index.ts";
import { type Client, segment } from "../../client.ts";
import { type CommandContext, verb } from "../../command.ts";
import { CliError, isNotFound } from "../../errors.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { execPath, frameKinds, type NewExec, sendInput } from "./exec-streams.ts";
import { rawFrames } from "./log-frames.ts";

/** @limit Requests: concurrent connections to one port of a `service port-forward` */
const connectionsMax = 100;
const loopback = "127.0.0.1";

interface Forward {
  readonly target: string;
  /** 0: any free port. */
  readonly local: number;
  readonly port: number;
}

export const portForward = verb({
  name: "port-forward",
  use: "SERVICE[.SLOT] [LOCAL:]PORT [[LOCAL:]PORT...]",
  about: "Forward local TCP ports to a task of a service",
  examples: [
    {
      about: "Make a database's port 5432 available at 127.0.0.1:15432",
      command: "skep service port-forward shop_db 15432:5432",
    },
  ],
  args: { min: 2, max: 21 },
  offers: { names: ["service"] },
  flags: {},
  async run({ args: [target = "", ...ports], client, io }) {
    if (target === "") throw new CliError("the service name must not be empty");
    const forwards = ports.map((text) => ({ target, ...parsePorts(text) }));
    await untilInterrupted(io, async (signal) => {
      // Each connection listens to the signal.
      setMaxListeners(Number.POSITIVE_INFINITY, signal);
      const context = { client: client.until(signal), io };
      for (const forward of forwards) await open(forward, context.client);
      for (const forward of forwards) await listen(forward, context, signal);
      await untilAborted(signal);
    });
  },
});

export function parsePorts(text: string): Omit<Forward, "target"> {
  // `80`, `8080:80`, or `:80` for any free local port.
  const [, first, second] = /^(?:(\d{0,5}):)?(\d{1,5})(?:\/tcp)?$/.exec(text) ?? [];
  const local = Number(first ?? second);
  const port = Number(second);
  if (port >= 1 && Math.max(local, port) <= 65_535) return { local, port };
  throw new CliError(`invalid port ${JSON.stringify(text)}: use PORT or LOCAL:PORT, with TCP ports from 1 to 65535`);
}

function open({ target, port }: Forward, client: Client): Promise<unknown> {
  return client.post(`/skep/v1/services/${segment(target)}/port-forward`, { query: { port } });
}

async function listen(forward: Forward, { client, io }: CommandContext, signal: AbortSignal): Promise<void> {
  const { target, local, port } = forward;
  const warn = (error: unknown): void =>
    io.stderr.write(`A connection to ${target}:${port} failed: ${escapeControls(messageOf(error))}\n`);
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    const over = new AbortController();
    const fail = (error: unknown): void => {
      if (!over.signal.aborted) warn(error);
      reset(socket);
      over.abort();
    };
    socket.on("error", () => over.abort());
    // An interrupt destroys the socket. The end of the connection removes that listener again.
    onAbort(
      over.signal,
      onAbort(signal, () => socket.destroy(new Error("interrupted"))),
    );
    carry(socket, forward, client.until(over.signal), fail).then(() => over.abort(), fail);
  });
  server.maxConnections = connectionsMax;
  server.on("drop", () => warn(`the limit of ${connectionsMax} open connections has been reached`));
  await once(server.listen({ host: loopback, port: local, signal }), "listening").catch(
    ({ code }: NodeJS.ErrnoException) => {
      throw new CliError(
        `cannot listen on ${loopback}:${local} (${code}): use LOCAL:${port}, or :${port} for any free port`,
      );
    },
  );
  server.on("error", warn);
  io.stdout.write(`Forwarding ${loopback}:${(server.address() as AddressInfo).port} to ${target}:${port}\n`);
}

/** Carries one connection. Each connection finds its own task, so the forward outlives tasks and leaders. */
async function carry(socket: Socket, forward: Forward, client: Client, fail: (error: unknown) => void): Promise<void> {
  const { target, port } = forward;
  const connect = () => client.post<NewExec>(`/skep/v1/services/${segment(target)}/connect`, { query: { port } });
  // The leader forgets a forward after a while, and a new leader never knew it. It is then opened again.
  const exec = await connect().catch((error: unknown) =>
    isNotFound(error) ? open(forward, client).then(connect) : Promise.reject(error),
  );
  const { body } = await client.stream(`${execPath(exec)}/start`, { isEndless: true }, "POST");
  // An unknown exec has ended, and its output says how.
  sendInput(exec, gathered(socket), client).catch((error: unknown) => isNotFound(error) || fail(error));
  // In a forward, a frame of stderr means that the task has closed its side, and the exit code 0 a clean end.
  let isReset = true;
  for await (const { kind, payload } of rawFrames(body)) {
    if (kind === frameKinds.failure) throw new CliError(Buffer.from(payload).toString());
    if (kind === frameKinds.exitCode) isReset = Buffer.from(payload).toString() !== "0";
    else if (kind === frameKinds.stderr) socket.end();
    else if (socket.writable && !writeAndFree(socket, payload)) await drained(socket);
  }
  if (isReset && socket.writable) socket.write("", () => reset(socket));
  else socket.destroySoon();
}

/** Ends a connection so that its client does not take a broken stream for a whole one. */
function reset(socket: Socket): void {
  if (socket.writable) socket.resetAndDestroy();
  else socket.destroy();
}
