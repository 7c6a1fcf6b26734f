// The server's side of lines: accepts those of allowed peers (R1), and ends those of removed nodes (R3).

import type { TLSSocket } from "node:tls";
import { status } from "@grpc/grpc-js";
import { peerWarningMs, ThrottledLog } from "../../base/index.js";
import { Line, type LineEvents } from "../connection/line.js";
import { type Access, type Peer, refusalFor, removedText } from "./access.js";
import { type AuthorizationModules, type CallContext, denied } from "./authorization.js";

/** The same times as for the server's other connections. */
const pingMs = 10_000;
const pongMs = 10_000;
/**
 * The maximum number of lines of one kind from one node. It needs one, and a new one while broken lines have not been
 * noticed yet.
 */
const linesMax = 16;

export interface LineBinding {
  /** The protocol's name in the TLS handshake (ALPN), with its version. */
  readonly protocol: string;
  readonly access: Access;
  /** Called for an allowed peer. Nothing is read before this returns; `line.open()` accepts the line. */
  serve(line: Line, context: CallContext): LineEvents;
}

export type LinesModules = Pick<AuthorizationModules, "clock" | "log" | "closing" | "swarm">;

export class Lines {
  readonly #bindings: ReadonlyMap<string, LineBinding>;
  readonly #modules: LinesModules;
  /** Limited, because strangers can come as often as they like. */
  readonly #refused: ThrottledLog;
  /** The open lines by protocol and node, the oldest first. */
  readonly #open = new Map<string, Set<Line>>();

  constructor(bindings: readonly LineBinding[], modules: LinesModules) {
    this.#bindings = new Map(bindings.map((binding) => [binding.protocol, binding]));
    this.#modules = modules;
    this.#refused = new ThrottledLog(modules, peerWarningMs);
  }

  get protocols(): readonly string[] {
    return [...this.#bindings.keys()];
  }

  /** Takes over a connection that uses a line's protocol; false: it uses another protocol. */
  accept(socket: TLSSocket, peer: Peer): boolean {
    const binding = this.#bindings.get(socket.alpnProtocol || "");
    if (binding === undefined) return false;
    const { clock, swarm } = this.#modules;
    const line = new Line({ socket, addr: peer.address, pingMs, pongMs }, { clock });
    const reason = refusalFor(peer, binding.access, { ...swarm(), nowMs: clock.now() });
    if (reason === undefined) line.start(this.#admitted(line, peer, binding));
    else {
      this.#refused.warn("call refused", { address: peer.address, method: binding.protocol, reason });
      line.start({ message: () => {}, ended: () => {} });
      line.end(denied(reason, peer, this.#modules));
    }
    return true;
  }

  /** Checks the peer again at every message. */
  #admitted(line: Line, peer: Peer, binding: LineBinding): LineEvents {
    const { closing, swarm } = this.#modules;
    const events = binding.serve(line, { peer, closing });
    const nodeId = peer.node?.nodeId ?? "";
    const forget = this.#keep(line, `${binding.protocol} ${nodeId}`);
    return {
      ...events,
      ended: (error) => {
        forget();
        events.ended(error);
      },
      message: (bytes) => {
        if (swarm().isRemoved(nodeId)) line.end(denied(removedText(nodeId), peer, this.#modules));
        else events.message(bytes);
      },
    };
  }

  /** Keeps the newest lines: if there are too many, the oldest is ended. Returns a function that forgets this line. */
  #keep(line: Line, whose: string): () => void {
    const lines = this.#open.get(whose) ?? new Set();
    this.#open.set(whose, lines.add(line));
    const [oldest] = lines;
    if (lines.size > linesMax) oldest?.end(crowded);
    return () => {
      lines.delete(line);
      if (lines.size === 0 && this.#open.get(whose) === lines) this.#open.delete(whose);
    };
  }
}

const crowded = { code: status.RESOURCE_EXHAUSTED, details: `more than ${linesMax} connections from one node` };
