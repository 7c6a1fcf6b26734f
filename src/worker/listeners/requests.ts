// Finds out whether a container waits for the answer of a server. An upgrade often waits for minutes on one statement of
// its database, and uses nothing meanwhile. Pure.

/** A connection that the container has opened, and on which a server has answered before. */
export interface ClientConnection {
  /** Changes with each byte that is sent or received. */
  readonly key: string;
  /** The time since the last data was sent, the last data was received, and the last acknowledgement was received. */
  readonly sentAgoMs: number;
  readonly receivedAgoMs: number;
  readonly acknowledgedAgoMs: number;
}

/** Returns what `ss -Htina` prints for the container with this process, or "" if that fails. Never rejects. */
export type ReadConnections = (pid: number) => Promise<string>;

/** A server's kernel waits 40 to 200 ms for an answer to send, and then acknowledges the request alone. */
const delayedAckMs = { min: 20, max: 500 };

export class OpenRequests {
  #open: ReadonlySet<string> = new Set();

  /** Takes the present connections, and returns whether a request is unanswered. */
  note(connections: readonly ClientConnection[]): boolean {
    // A keep-alive hides the acknowledgement later, so a request stays open until its connection carries more data.
    const open = connections.filter((each) => this.#open.has(each.key) || isUnanswered(each));
    this.#open = new Set(open.map(({ key }) => key));
    return open.length > 0;
  }
}

/** The kernel's clock ticks every few milliseconds, so a request may have the time of the answer before it. */
function isUnanswered({ sentAgoMs, receivedAgoMs, acknowledgedAgoMs }: ClientConnection): boolean {
  if (sentAgoMs !== receivedAgoMs) return sentAgoMs < receivedAgoMs;
  const delayMs = sentAgoMs - acknowledgedAgoMs;
  return delayMs >= delayedAckMs.min && delayMs <= delayedAckMs.max;
}

const socketLines = /^(LISTEN|ESTAB) +\d+ +\d+ +(\S+:(\d+)) +(\S+).*\n[ \t](.*)$/gm;

/** Parses the output of `ss -Htina`. It leaves out each counter that is 0. */
export function clientConnectionsIn(text: string): readonly ClientConnection[] {
  const sockets = [...text.matchAll(socketLines)];
  const served = new Set(sockets.flatMap(([, state, , port]) => (state === "LISTEN" ? port : [])));
  return sockets.flatMap(([, state, local, port, peer, details = ""]) => {
    const count = (name: string): number => Number(new RegExp(`\\b${name}:(\\d+)`).exec(details)?.[1] ?? 0);
    if (state !== "ESTAB" || served.has(port) || count("bytes_received") === 0) return [];
    return {
      key: `${local} ${peer} ${count("bytes_sent")} ${count("bytes_received")}`,
      sentAgoMs: count("lastsnd"),
      receivedAgoMs: count("lastrcv"),
      acknowledgedAgoMs: count("lastack"),
    };
  });
}
