// The daemon's connection to the guard's process. It starts the process, and replaces one that hangs, belongs to another
// release, or is in a namespace that the balancer has left.

import { rm } from "node:fs/promises";
import type { Socket } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { LastingProcess } from "../../../host/lasting-process.ts";
import { namespaceId } from "../../../network/host/name-server/sockets.ts";
import { balancerNamespacePath } from "../../../network/uplink.ts";
import type { GuardReply, GuardRequest } from "../guard.ts";
import type { LeaseGuard } from "../leases.ts";
import { directory, guardProcess, type Reply, type Request } from "./control.ts";

/**
 * The timeout for the *guard*, which freezes this node's containers when their lease on a volume expires. It is well
 * below the margin between a lease and its failover. Only seconds in which the daemon runs are counted.
 */
const patienceSeconds = 5;

export class HostLeaseGuard implements LeaseGuard {
  readonly #process = new LastingProcess(guardProcess);

  async ask(request: GuardRequest, isNeeded: boolean): Promise<GuardReply | undefined> {
    // Without `isNeeded`, a running process is asked, but none is started.
    const running = await this.#process.dial();
    if (!running && !isNeeded) return undefined;
    const program = join(__dirname, "lease.cjs");
    const namespace = namespaceId();
    const release = `${await this.#process.releaseOf(program)}-${namespace}`;
    const reply = running && (await this.#exchange(running, { ...request, release }));
    if (reply) return reply;
    await this.#process.kill();
    const node = [process.execPath, "--max-semi-space-size=1", program, release];
    const command = namespace ? ["nsenter", `--net=${balancerNamespacePath}`, ...node, "balancer"] : node;
    const first = await this.#exchange(await this.#process.start(command), { ...request, release });
    if (first) return first;
    throw new Error(`the process ${guardProcess.title} did not respond`);
  }

  async end(): Promise<void> {
    await this.#process.kill();
    await rm(directory, { recursive: true, force: true });
  }

  /** Null: the process has ended, or hangs. */
  async #exchange(socket: Socket, request: Request): Promise<Reply> {
    let seconds = 0;
    const timer = setInterval(() => (seconds += 1) > patienceSeconds && socket.destroy(), 1_000);
    const reply = await json(socket.end(JSON.stringify(request))).catch(() => null);
    clearInterval(timer);
    return reply as Reply;
  }
}
