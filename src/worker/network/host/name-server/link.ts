// The daemon's connection to the name server's process. It starts the process, replaces another release or one
// with outdated libraries, and kills a process that hangs.

import type { Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { LastingProcess } from "../../../host/lasting-process.ts";
import type { NameReport, NameUpdate } from "../../dns/protocol.ts";
import type { NameLink } from "../../names.ts";
import { controlPath, type Hello, lineOf, pidPath, processTitle, type Request } from "./control.ts";

/** The longest wait for a reply. Only seconds in which the daemon runs are counted. */
const patienceSeconds = 25;
/** The process allocates little, so a small young generation saves memory. */
const nodeFlags = ["--max-semi-space-size=2"];

const server = new LastingProcess({ title: processTitle, controlPath, pidPath });

export async function connectToNameServer(onEnd: () => void, signal: AbortSignal): Promise<NameLink> {
  const program = join(__dirname, "names.cjs");
  const release = await server.releaseOf(program);
  const command = [process.execPath, ...nodeFlags, program, release];
  const found = await server.dial();
  if (found) {
    const link = new Link(found, onEnd, signal);
    if ((await link.ask<Hello>({ kind: "hello" })).release === release && !(await server.isOutdated())) return link;
    await link.ask({ kind: "replace", command }).finally(() => link.close());
  }
  // An old process has just been told to start its replacement. If none listens, a new one is started.
  const link = new Link((found && (await server.dial())) ?? (await server.start(command, signal)), onEnd, signal);
  if ((await link.ask<Hello>({ kind: "hello" })).release === release) return link;
  link.close();
  // The old process keeps answering with its last names, and the caller tries again.
  throw new Error("the DNS server of another Skep version did not start its replacement");
}

class Link implements NameLink {
  readonly #socket: Socket;
  readonly #lines: AsyncIterator<string, undefined>;

  constructor(socket: Socket, onEnd: () => void, signal: AbortSignal) {
    this.#socket = socket;
    const lines = createInterface({ input: socket }).on("error", () => undefined);
    this.#lines = lines[Symbol.asyncIterator]();
    const close = (): void => this.close();
    signal.addEventListener("abort", close, { once: true });
    socket.on("close", () => {
      signal.removeEventListener("abort", close);
      lines.close();
      onEnd();
    });
    if (signal.aborted) close();
  }

  send(update: NameUpdate): Promise<NameReport> {
    return this.ask({ kind: "update", update });
  }

  close(): void {
    this.#socket.destroy();
  }

  async ask<Reply>(request: Request): Promise<Reply> {
    let seconds = 0;
    const timer = setInterval(() => {
      if ((seconds += 1) === patienceSeconds) void server.kill().then(() => this.close());
    }, 1_000);
    this.#socket.write(lineOf(request));
    const line = await this.#lines.next().catch(() => undefined);
    clearInterval(timer);
    if (line?.value !== undefined) return JSON.parse(line.value) as Reply;
    this.close();
    const what = seconds < patienceSeconds ? "has ended" : `did not respond for ${patienceSeconds} s`;
    throw new Error(`the process ${processTitle} ${what}`);
  }
}
