// The nft table that counts the requests to a container, in the container's own network namespace. Pure.
//
// A request is a TCP segment that ends a client's write, or a datagram, to a port on which the container listens. So a
// kept-alive connection counts with each request. The container's healthcheck and its own connections do not count.

export const requestsTable = "inet skep_requests";

/** Captures the port in `0: 00000000:1F90 00000000:0000 0A …`: a TCP socket in LISTEN (0A), or a UDP socket (07). */
const socketLine = /^ *\d+: [0-9A-F]+:([0-9A-F]{4}) [0-9A-F]+:0000 (?:0A|07) /gm;

/** The ports of the sockets that listen. `list` is the text of /proc/PID/net/tcp or udp, with that for IPv6. */
export function listeningPorts(list: string): readonly number[] {
  const ports = [...list.matchAll(socketLine)].map(([, port = ""]) => Number.parseInt(port, 16));
  return [...new Set(ports)].sort((a, b) => a - b);
}

export interface Ports {
  readonly tcp: readonly number[];
  readonly udp: readonly number[];
}

/** Sets the rules, which drop nothing. `isNew` also replaces the table, with the counter of an earlier update. */
export function countingText(counter: string, { tcp, udp }: Ports, isNew: boolean): string {
  const rule = (protocol: string, ports: readonly number[], more = "") =>
    ports.length === 0
      ? []
      : [
          `add rule ${requestsTable} c_input iifname != "lo" ${protocol} dport { ${ports.join(", ")} } ${more}counter name ${counter}`,
        ];
  return [
    ...(isNew ? [`add table ${requestsTable}`, `delete table ${requestsTable}`, `add table ${requestsTable}`] : []),
    ...(isNew ? [`add counter ${requestsTable} ${counter}`] : []),
    `add chain ${requestsTable} c_input { type filter hook input priority 0; }`,
    `flush chain ${requestsTable} c_input`,
    ...rule("tcp", tcp, "tcp flags & psh == psh "),
    ...rule("udp", udp),
    "",
  ].join("\n");
}

/** Reads the output of `nft list counter`. Undefined: it names no counter. */
export function packetsIn(listing: string): number | undefined {
  const packets = /packets (\d+)/.exec(listing)?.[1];
  return packets === undefined ? undefined : Math.min(Number(packets), Number.MAX_SAFE_INTEGER);
}
