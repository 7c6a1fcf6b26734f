// Finds the host's SCTP servers in /proc/net/sctp/eps, because Node cannot open such a socket to try a port.

/** The socket state TCP_LISTEN, which SCTP uses too. */
const listening = "10";

/** Whether a program takes the IPv4 clients of this address and port. `0.0.0.0` stands for any address. */
export function hasSctpServer(endpoints: string, address: string, port: number): boolean {
  const overlaps = (own: string): boolean => {
    const isWildcard = /^[0.:]+$/.test(own);
    if (isWildcard) return true;
    return address === "0.0.0.0" ? own.includes(".") : own === address;
  };
  return endpoints.split("\n").some((line) => {
    // ENDPT SOCK STY SST HBKT LPORT UID INODE LADDRS
    const fields = line.trim().split(/\s+/);
    const listensOnPort = fields[3] === listening && fields[5] === String(port);
    return listensOnPort && fields.slice(8).some(overlaps);
  });
}
