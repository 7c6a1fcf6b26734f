// The guard process of a simulated host: the real Guard, on the host's own clock and the cluster's network.

import type { Timer } from "../../src/base/index.ts";
import { Guard, type GuardedHold, guardTickMs } from "../../src/worker/volumes/lease/guard.ts";
import type { LeaseGuard } from "../../src/worker/volumes/lease/leases.ts";
import type { SimHost } from "./cluster/host.ts";
import type { SimCluster } from "./cluster/index.ts";
import type { SimProgram } from "./program.ts";

export class SimLeaseGuard {
  /** The ids of the containers whose cgroups are frozen. The engine does not know of that. */
  readonly frozen = new Set<string>();
  /** How often it has frozen a running container. */
  freezes = 0;
  /** The time that its datagrams take. */
  delayMs = 1;
  readonly #host: SimHost;
  readonly #cluster: SimCluster;
  #guard: Guard | undefined;
  #timer: Timer | undefined;
  #saved: string | undefined;
  #ids = 0;

  constructor(host: SimHost, cluster: SimCluster) {
    this.#host = host;
    this.#cluster = cluster;
  }

  seenBy(program: SimProgram): LeaseGuard {
    return {
      ask: (request, isNeeded) =>
        program.call(async () => (this.#guard ?? (isNeeded ? this.#start() : undefined))?.ask(request)),
      end: () => program.call(async () => this.powerOff()),
    };
  }

  /** kill -9, or its replacement in an upgrade. */
  kill(): void {
    this.#timer?.cancel();
    this.#guard = undefined;
  }

  powerOff(): void {
    this.kill();
    this.#saved = undefined;
    this.frozen.clear();
  }

  #start(): Guard {
    const { clock, engine, name } = this.#host;
    const isRunning = (id: string) => engine.containers.some((each) => each.id === id && each.phase.kind === "running");
    const guard = new Guard(
      {
        nowMs: () => clock.monotonic(),
        newId: () => `${name}-${++this.#ids}`,
        send: (datagram, address) => this.#send(datagram, address),
        freeze: (ids) => {
          for (const id of this.frozen) if (!isRunning(id)) this.frozen.delete(id);
          const added = ids.filter((id) => isRunning(id) && !this.frozen.has(id));
          for (const id of added) this.frozen.add(id);
          this.freezes += added.length;
          return added;
        },
        thaw: (ids) => ids.forEach((id) => this.frozen.delete(id)),
        save: (holds) => void (this.#saved = JSON.stringify(holds)),
      },
      this.#saved === undefined ? undefined : (JSON.parse(this.#saved) as GuardedHold[]),
    );
    const tick = (): void => {
      this.#timer = clock.after(guardTickMs, tick);
      guard.tick();
    };
    tick();
    return (this.#guard = guard);
  }

  /** An answer goes to the sender's name, and a question to an address of the ingress network. */
  #send(datagram: string, address: string): void {
    const { hosts, network, clock } = this.#cluster;
    const owns = (host: SimHost) => this.#owner(address) === host.nodeId;
    const to = hosts.find((host) => host.name === address || owns(host) || this.#known.get(address) === host);
    if (to === undefined) return;
    this.#known.set(address, to);
    if (!network.carries(this.#host.name, to.name)) return;
    clock.after(this.delayMs, () => to.leaseGuard && to.leaseGuard.#guard?.receive(datagram, this.#host.name));
  }

  readonly #known = new Map<string, SimHost>();

  #owner(address: string): string | undefined {
    const rows = this.#cluster.managers.store?.table("address").all() ?? [];
    return [...rows].find(({ id }) => id.endsWith(`/${address}`))?.owner?.value;
  }
}
