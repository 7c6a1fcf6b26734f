// Reads the kernel's list of TCP sockets, as /proc/PID/net/tcp and tcp6 show it. Pure.

/** Matches `1: 0300000A:0050 0400000A:C350 01 …`, and captures the local IP and port, the remote IP and the state. */
const socketLine = /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) ([0-9A-F]+):[0-9A-F]{4} ([0-9A-F]{2}) /gm;
const listenState = "0A";
/** FIN_WAIT2, TIME_WAIT and CLOSE: the client has received everything. */
const closedStates: ReadonlySet<string> = new Set(["05", "06", "07"]);

/**
 * The open connections to ports on which the container listens. Its own connections do not count: those to a database,
 * and those of a healthcheck to the container itself. With `ports`, only connections to these ports count.
 */
export function clientConnections(list: string, ports?: readonly number[]): number {
  const listening = new Set<string>();
  const open: string[] = [];
  for (const [, local, port = "", remote, state = ""] of list.matchAll(socketLine)) {
    if (state === listenState) listening.add(port);
    else if (!closedStates.has(state) && local !== remote) open.push(port);
  }
  return open.filter((port) => listening.has(port) && (ports?.includes(Number.parseInt(port, 16)) ?? true)).length;
}
