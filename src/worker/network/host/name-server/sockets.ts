// The name server's sockets. The firewall redirects queries for a container's gateway to them. The gateway is in the
// balancer's namespace.

import { type ChildProcess, spawn } from "node:child_process";
import { Socket as UdpSocket } from "node:dgram";
import { statSync } from "node:fs";
import { Server, type Socket } from "node:net";
import type { NameServer } from "../../dns/server.ts";
import { balancerAddress, balancerNamespacePath, namePort } from "../../uplink.ts";
import { serveTcp, serveUdp, stopReading } from "./serve.ts";

const openMs = 20_000;
/** The time between two tries to open sockets doubles up to this time. */
const retryMsMax = 5_000;

/**
 * Node cannot enter a namespace. So a child opens the sockets there, and passes them to its parent. A namespace without
 * any address lets every bind succeed, but that socket would answer from a wrong address forever.
 */
export const opener = `
const fail = (error) => { console.error(error.message); process.exit(1); };
process.on("uncaughtException", fail);
process.on("disconnect", () => process.exit());
if (Object.keys(require("node:os").networkInterfaces()).length === 0) fail(new Error("the balancer has no address yet"));
const udp = require("node:dgram").createSocket("udp4").on("error", fail).bind(${namePort}, "${balancerAddress}", () => {
  const tcp = require("node:net").createServer().listen(${namePort}, "${balancerAddress}", () => {
    process.send("udp", udp, () => udp.close());
    process.send("tcp", tcp);
  });
});`;

/** The inode of the balancer's namespace. In an upgrade, the next process gets this text with each socket. */
type Place = string;
type Handle = UdpSocket | Server;

export class NameSockets {
  readonly #server: NameServer;
  readonly #open = new Map<Handle, { readonly place: Place; readonly clients?: ReadonlyMap<Socket, string> }>();
  #opening: Promise<void> | undefined;
  #retry = { atMs: 0, afterMs: 0 };
  /** Why the last try to open a socket failed. */
  error: string | undefined;

  constructor(server: NameServer) {
    this.#server = server;
  }

  get hasConnections(): boolean {
    return [...this.#open.values()].some(({ clients }) => clients?.size);
  }

  /** Serves on a socket. */
  add(place: Place, handle: unknown): void {
    if (handle instanceof Server) this.#open.set(handle, { place, clients: serveTcp(handle, this.#server) });
    if (!(handle instanceof UdpSocket)) return;
    serveUdp(handle, this.#server);
    this.#open.set(handle, { place });
  }

  /** Passes all sockets to a successor. Both processes then serve, until `stopAccepting`. */
  async passTo(successor: ChildProcess): Promise<void> {
    await this.#opening;
    for (const [handle, { place }] of this.#open) await new Promise((sent) => successor.send(place, handle, sent));
  }

  /** Leaves new queries and connections to the successor. Running queries still get their answers. */
  stopAccepting(): void {
    for (const handle of this.#open.keys()) {
      if (handle instanceof UdpSocket) stopReading(handle);
      else handle.close();
    }
  }

  /** Opens the missing sockets, and closes the others. A socket would keep a former namespace alive. Never rejects. */
  reconcile(): Promise<void> {
    const namespace = namespaceId();
    for (const [handle, { place, clients }] of this.#open) {
      if (place === namespace) continue;
      this.#open.delete(handle);
      handle.close();
      for (const socket of clients?.keys() ?? []) socket.destroy();
    }
    if (namespace === undefined || this.#open.size > 0) this.error = undefined;
    else if (performance.now() >= this.#retry.atMs) this.#opening ??= this.#openIn(namespace);
    return this.#opening ?? Promise.resolve();
  }

  async #openIn(place: Place): Promise<void> {
    try {
      for (const handle of await openInBalancer()) this.add(place, handle);
      this.error = undefined;
    } catch (error) {
      this.error = `its socket cannot be opened: ${(error as Error).message}`;
    }
    const afterMs = this.error ? Math.min(retryMsMax, 2 * this.#retry.afterMs + 100) : 0;
    this.#retry = { atMs: performance.now() + afterMs, afterMs };
    this.#opening = undefined;
  }
}

/** Undefined: the balancer has no namespace. */
export function namespaceId(): Place | undefined {
  return statSync(balancerNamespacePath, { throwIfNoEntry: false })?.ino.toString();
}

function openInBalancer(): Promise<readonly Handle[]> {
  return new Promise((resolve, reject) => {
    // This path leads to the running Node, also after an upgrade has replaced its file.
    const words = [`--net=${balancerNamespacePath}`, `/proc/${process.pid}/exe`, "-e", opener];
    const child = spawn("nsenter", words, { stdio: ["ignore", "ignore", "pipe", "ipc"], timeout: openMs });
    const handles: Handle[] = [];
    let stderr = "";
    child.stderr?.on("data", (chunk) => (stderr += String(chunk)));
    child.on("error", reject);
    child.on("message", (_, handle) => {
      // The child sends two sockets: UDP and TCP.
      if (handles.push(handle as Handle) < 2) return;
      resolve(handles.splice(0));
      child.kill();
    });
    child.on("close", () => {
      for (const handle of handles) handle.close();
      reject(new Error(stderr.trim().split("\n")[0] || `timed out after ${openMs / 1000} s`));
    });
  });
}
