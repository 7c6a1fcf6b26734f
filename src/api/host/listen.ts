// The sockets of the API: unix sockets for the docker group, and TCP on loopback or with TLS.

import { chmodSync, chownSync, readFileSync } from "node:fs";
import type { Server } from "node:net";
import { SwarmError } from "../../base/index.js";

export type ListenAddress =
  | { readonly kind: "unix"; readonly path: string }
  /** The socket is already listening. Its creator has set its mode and owner. */
  | { readonly kind: "fd"; readonly fd: number }
  | { readonly kind: "tcp"; readonly host: string; readonly port: number; readonly tls?: TlsFiles };

/** PEM texts, from the files of dockerd's --tlscacert, --tlscert and --tlskey. */
export interface TlsFiles {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

const socketMode = 0o660;
const socketGroup = "docker";

/** Resolves with the address as clients write it, including the real port. */
export async function listenOn(server: Server, address: ListenAddress): Promise<string> {
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    const ready = (): void => {
      server.off("error", reject);
      resolve();
    };
    if (address.kind === "unix") server.listen(address.path, ready);
    else if (address.kind === "fd") server.listen({ fd: address.fd }, ready);
    else server.listen(address.port, address.host, ready);
  });
  if (address.kind === "tcp") return `tcp://${address.host}:${portOf(server)}`;
  if (address.kind === "fd") return handedOver(server, address.fd);
  openToGroup(address.path);
  return `unix://${address.path}`;
}

/** The same check as for --host: anyone who can reach the API controls this host. */
function handedOver(server: Server, fd: number): string {
  const at = server.address();
  const host = typeof at === "object" && at !== null ? at.address : undefined;
  if (host === undefined || host === "::1" || host.startsWith("127.")) return `fd://${fd}`;
  throw new SwarmError(
    "InvalidArgument",
    `the socket that was handed over listens on ${host}: anyone who reaches it would control this host; use a unix socket, or --host tcp:// with --tlsverify`,
  );
}

/** Like dockerd's socket, it is open to root, and to the docker group if there is one. */
function openToGroup(path: string): void {
  const gid = groupId(socketGroup);
  if (gid !== undefined && process.getuid?.() === 0) chownSync(path, 0, gid);
  chmodSync(path, socketMode);
}

function groupId(name: string): number | undefined {
  try {
    const line = readFileSync("/etc/group", "utf8")
      .split("\n")
      .find((each) => each.startsWith(`${name}:`));
    return line === undefined ? undefined : Number(line.split(":")[2]);
  } catch {
    return undefined;
  }
}

function portOf(server: Server): number {
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : 0;
}
