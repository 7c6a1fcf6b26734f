// Runs the probes of a node, each over one connection inside its container.

import type { Socket } from "node:net";
import { messageOf } from "../../../base/index.ts";
import { ContainerNetwork, type NoConnection } from "../../host/container-network.ts";
import type { ProbeRequest, ProbeResult } from "../probe.ts";
import { exchange, isPlainTcp, type Outcome } from "./exchanges.ts";
import { isAccepted, PortOwners } from "./port-owner.ts";

type Finding = Outcome | Exclude<NoConnection, "reset"> | "foreign";

/** The time that a server gets to close the connection after the result. */
const closeMs = 1_000;
/** When a TCP probe of a silent server first looks whether it was accepted, and how often after that. */
const looks = { firstMs: 500, everyMs: 5_000 };
const tickMs = 100;

export class Prober {
  readonly #owners = new PortOwners();

  async run(request: ProbeRequest): Promise<ProbeResult> {
    try {
      // In the host's network, another program may listen on the port. Its response must not pass the probe.
      const owner = request.sharesNetwork ? await this.#owners.of(request) : "container";
      if (owner !== "container") return resultOf(owner === "none" ? "refused" : "foreign", request);
    } catch (error) {
      return { kind: "unknown", reason: `its sockets cannot be read: ${(error as NodeJS.ErrnoException).code}` };
    }
    try {
      return resultOf(await probe(request), request);
    } catch (error) {
      return { kind: "unknown", reason: messageOf(error) };
    }
  }
}

async function probe(request: ProbeRequest): Promise<Finding> {
  await using network = await ContainerNetwork.open(request);
  using stopwatch = new Stopwatch();
  const late = new AbortController();
  const timeout = stopwatch.reaches(request.timeoutMs).then(() => late.abort());
  const socket = await network.connect(request, late.signal);
  // A reset shows that the port took the connection, which is all that a plain TCP probe asks.
  if (socket === "reset") return isPlainTcp(request) ? "passed" : "closed";
  if (typeof socket === "string") return socket;
  let finding: Finding = "timeout";
  try {
    const silence = isPlainTcp(request) ? watchAccept(socket, request, stopwatch) : timeout;
    return (finding = (await Promise.race([exchange(socket.unref(), request), silence])) ?? "timeout");
  } finally {
    if (finding === "timeout" || isPlainTcp(request)) socket.destroy();
    else if (!socket.destroyed) closeSoon(socket);
  }
}

/** The kernel also completes connections to a frozen program. So a silent server passes only once it has accepted. */
async function watchAccept(
  { localPort = 0 }: Socket,
  { pid, port, timeoutMs }: ProbeRequest,
  stopwatch: Stopwatch,
): Promise<Finding> {
  for (let atMs = looks.firstMs; ; atMs += looks.everyMs) {
    await stopwatch.reaches(Math.min(atMs, timeoutMs));
    if (await isAccepted(pid, port, localPort)) return "passed";
    if (atMs >= timeoutMs) return "timeout";
  }
}

function closeSoon(socket: Socket): void {
  const timer = setTimeout(() => socket.destroy(), closeMs).unref();
  socket.once("close", () => clearTimeout(timer));
}

/** Counts only the time in which this process runs, so a stalled machine or a busy daemon fails no probe. */
class Stopwatch implements Disposable {
  readonly #timer = setInterval(() => this.#tick(), tickMs).unref();
  readonly #waiting = new Map<() => void, number>();
  #tickedAtMs = performance.now();
  #countedMs = 0;

  /** Stays pending once the stopwatch is disposed. */
  reaches(ms: number): Promise<void> {
    return new Promise((resolve) => this.#waiting.set(resolve, ms));
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #tick(): void {
    const nowMs = performance.now();
    this.#countedMs += Math.min(nowMs - this.#tickedAtMs, 2 * tickMs);
    this.#tickedAtMs = nowMs;
    // The event loop reads the sockets between a timer and an immediate, so a response that waits still counts.
    for (const [resolve, ms] of this.#waiting)
      if (ms <= this.#countedMs && this.#waiting.delete(resolve)) setImmediate(resolve);
  }
}

/** model/access/redact-errors.ts lists the reasons of failures, so that viewers can read them. */
function resultOf(finding: Finding, { port, timeoutMs }: ProbeRequest): ProbeResult {
  if (finding === "passed" || (typeof finding === "number" && finding < 400)) return { kind: "passed" };
  const faults = {
    refused: "refuses connections",
    foreign: "belongs to another program",
    timeout: `gives no answer within ${timeoutMs / 1000} s`,
    closed: "closes the connection without an answer",
    garbled: "does not answer with HTTP",
    "no-tls": "does not complete a TLS handshake",
    "no-certificate": "requires a client certificate",
  };
  const fault = typeof finding === "number" ? `answers with status ${finding}` : faults[finding];
  const refusesHttp = finding === "closed" || finding === "garbled" || finding === 400;
  return { kind: "failed", reason: `port ${port} ${fault}`, ...(refusesHttp && { refusesHttp }) };
}
