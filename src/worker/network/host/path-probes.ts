// Sends UDP packets through the overlay network, to test which sizes reach the load balancer of another node.
// A short-lived process opens the sockets in the local balancer's network namespace and hands them over, so
// that the daemon needs no native library (koffi) for that. The sockets are reused, so a round starts no process.

import { spawn } from "node:child_process";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { inBalancer } from "../batch.ts";
import type { Answered, OnRoundTrip, PathProbeTarget } from "../path-probe.ts";
import { probeFrame, type TunnelWay } from "../tunnel/probe-frame.ts";
import { balancerNamespace } from "../uplink.ts";
import { namespaceId } from "./name-server/sockets.ts";
import { watchSilence } from "./silence.ts";

/** A balancer rejects datagrams to this port with "port unreachable". A connected socket reports ECONNREFUSED. */
const discardPort = 9;
/** The bytes of the IP and UDP headers. */
const headerBytes = 28;
/** Each size is sent twice, with this wait after each packet. */
const answerMs = 500;
const openMs = 30_000;
/** Sockets are opened in steps of this many, so that not every new peer starts a process. */
const socketsStep = 8;
/** The sockets are closed when no round has run for this long, as after the node left its swarm. */
const unusedMs = 30_000;

/** The script of that process. It sends its parent one socket at a time, and waits for a message before the next. */
const opener = `
const open = (left) => {
  if (left === 0) return process.exit();
  const socket = require("node:dgram").createSocket("udp4");
  socket.bind(0, () => process.send("socket", socket));
  process.once("message", () => open(left - 1));
};
process.on("disconnect", () => process.exit(1));
open(Number(process.argv[1]));
`;

export class PathProbeSockets {
  readonly #sockets: Socket[] = [];
  #namespace: string | undefined;
  #unused: NodeJS.Timeout | undefined;

  /** Calls must not overlap. */
  async send(targets: readonly PathProbeTarget[], onRoundTrip?: OnRoundTrip): Promise<readonly Answered[]> {
    if (targets.length === 0 && this.#sockets.length === 0) return [];
    // A socket keeps its namespace alive, so it must go when the balancer is removed or replaced.
    const namespace = namespaceId();
    if (namespace !== this.#namespace) this.#close();
    this.#namespace = namespace;
    const missing = targets.length - this.#sockets.length;
    clearTimeout(this.#unused);
    try {
      if (missing > 0) await this.#open(Math.ceil(missing / socketsStep) * socketsStep);
      return await Promise.all(targets.map((target, at) => probe(this.#sockets[at] as Socket, target, onRoundTrip)));
    } finally {
      this.#unused = setTimeout(() => this.#close(), unusedMs).unref();
    }
  }

  #close(): void {
    for (const socket of this.#sockets.splice(0)) socket.close();
  }

  async #open(count: number): Promise<void> {
    // This path leads to the running Node, also after an upgrade has replaced its file.
    const node = `/proc/${process.pid}/exe`;
    const [program, ...words] = inBalancer({ command: [node, "--eval", opener, String(count)] }).command;
    const child = spawn(program, words, {
      stdio: ["ignore", "ignore", "ignore", "ipc"],
      timeout: openMs,
      killSignal: "SIGKILL",
    });
    child.on("message", (_, handle) => {
      const socket = handle as Socket | undefined;
      if (!socket) return void child.kill("SIGKILL");
      this.#sockets.push(socket.on("error", () => undefined).unref());
      child.send("next", () => undefined);
    });
    const [code] = await once(child, "exit");
    if (code !== 0) throw new Error(`cannot open a socket in the namespace ${balancerNamespace}`);
  }
}

function probe(socket: Socket, target: PathProbeTarget, onRoundTrip: OnRoundTrip | undefined): Promise<Answered> {
  const { ip, mtu, vni, via } = target;
  // Two packets of the full MTU, and then two of one byte. The first refusal gives the result: `all` sizes pass, only
  // `small` ones do, or `none`.
  const tries = ["all", "all", "small", "small"] as const;
  return new Promise((resolve) => {
    let sent = 0;
    let sentAtMs = 0;
    let silentMs = 0;
    let timer: NodeJS.Timeout | undefined;
    let isOver = false;
    const end = (answered: Answered): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(timer);
      socket.off("error", onError);
      socket.disconnect();
      resolve(answered);
    };
    const onError = (error: NodeJS.ErrnoException | null): void => {
      if (error?.code !== "ECONNREFUSED") return;
      // After a retry, the response may belong to either packet, so a latency measurement (`isTimed`) drops it.
      if (sent === 1 || !target.isTimed) onRoundTrip?.(target, performance.now() - sentAtMs, silentMs);
      end(tries[sent - 1] ?? "all");
    };
    const sendNext = (): void => {
      if (isOver) return;
      if (sent === tries.length) return end("none");
      sentAtMs = performance.now();
      const isLarge = tries[sent++] === "all";
      // `via` sends a hand-made VXLAN packet from the host, to test a size above the MTU of the peer's route.
      if (isLarge && via) {
        const { address, port } = socket.address();
        sendFromHost(probeFrame(vni, mtu, { ip: address, port }, { ip, port: discardPort }), via);
      } else socket.send(Buffer.alloc(isLarge ? mtu - headerBytes : 1), onError);
      // After a pause of the process, timers run before sockets are read. An answer that waits must count.
      timer = setTimeout(() => setImmediate(sendNext), answerMs).unref();
    };
    socket.connect(discardPort, ip, (error?: Error) => {
      if (error) return resolve("none");
      socket.on("error", onError);
      sendNext();
      // `silentMs` is the latest time at which no response had arrived, which is a lower bound of the round trip.
      if (target.isTimed)
        watchSilence(
          () => isOver,
          (ms) => (silentMs = ms),
        );
    });
  });
}

/** The response still reaches the balancer's socket. A packet that cannot be sent counts as lost. */
function sendFromHost(frame: Buffer, { from, to, udpPort }: TunnelWay): void {
  const socket = createSocket("udp4").unref();
  socket.once("error", () => socket.close());
  socket.bind(0, from, () => socket.send(frame, udpPort, to, () => socket.close()));
}
