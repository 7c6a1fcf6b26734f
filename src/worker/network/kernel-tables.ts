// Makes the kernel's tables match the desired tables. It remembers the kernel's entries, so a change does not
// have to read them.

import { type Counter, type Environment, type Gauge, messageOf, type Timer } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import { CheckPeriod } from "./check-period.ts";
import { changesBetween } from "./difference.ts";
import type { Kernel, Tables } from "./kernel.ts";

/** Time between two sweeps. A sweep is a round that reads the engine and the kernel again. */
export const sweepMs = 20_000;
/** In one round the kernel may fail this often before it counts as refusing. */
const triesMax = 2;
/** Failures that last this long are a fault. So is a call that takes this long. */
const faultMs = 7_000;
/** It is also a fault if this many reads in a row find something to repair, for this long. Three sweeps take longer. */
const repeatedReads = 3;
const repeatedMs = 35_000;

interface KernelTablesModules extends Omit<Environment, "random"> {
  /** On a slow node the kernel's programs get the same extra time as the engine. */
  readonly engine: Pick<Engine, "slackMs">;
  /** Whether the engine may also be in a Docker swarm. */
  readonly isEngineShared?: () => boolean;
  /** Called when `fault` has changed. */
  readonly faultChanged: () => void;
  /** Called after an attempt to write Skep's firewall rules. */
  readonly firewallSet?: () => void;
}

export class KernelTables {
  readonly #modules: KernelTablesModules;
  readonly #repairs: Counter;
  readonly #flows: Gauge;
  readonly #flowsMax: Gauge;
  /** The tables after the last round; undefined: the round failed, or there was none. */
  #applied: Tables | undefined;
  /** As `#applied`, but `forget` keeps them. They stand in for a kernel that cannot be read. */
  #assumed: Tables | undefined;
  #isCurrent = false;
  /** Whether the latest read failed, and no tables could stand in. */
  #isUnknown = false;
  /** What went wrong in the latest round. */
  #error: string | undefined;
  #faultTimer: Timer | undefined;
  #isFaulty = false;
  /** The latest reads in a row that led to repairs. */
  #repairing: { readonly sinceMs: number; readonly reads: number; readonly kinds: string } | undefined;
  #interfaces: Tables["balancer"]["interfaces"] = new Map();
  /**
   * The devices without a bridge that are reported. `#unbridged` has all of the latest read, for comparing the next.
   */
  #detached: readonly string[] = [];
  #unbridged: readonly string[] = [];
  #readAtMs = Number.NEGATIVE_INFINITY;
  readonly #sweepPeriod = new CheckPeriod(sweepMs);
  #failed: { readonly vnis: ReadonlySet<number>; readonly reason: string; readonly hasTunnel: boolean } | undefined;

  constructor(modules: KernelTablesModules) {
    this.#modules = modules;
    const { metrics } = modules;
    const help = "Repairs of overlay networks that something else had changed.";
    this.#repairs = metrics.counter("skep_worker_network_repairs_total", help);
    this.#flows = metrics.gauge("skep_worker_balancer_flows", "Connections that the load balancer tracks.");
    // @metric The sysctl `net.netfilter.nf_conntrack_max` sets this.
    this.#flowsMax = metrics.gauge("skep_worker_balancer_flows_max", "The most connections that the balancer tracks.");
  }

  /** When the kernel is due to be read again. */
  get sweepAtMs(): number {
    return this.#readAtMs + this.#sweepPeriod.ms;
  }

  get hasUplink(): boolean {
    return this.#applied?.hasUplink ?? false;
  }

  /** A sentence for users, if reading or changing the kernel has not worked for a while. */
  get fault(): string | undefined {
    if (this.#isFaulty)
      return this.#error ?? "a command that reads or changes the kernel's network settings is hanging";
    if (!this.#repairing || this.#repairing.reads < repeatedReads) return undefined;
    if (this.#readAtMs - this.#repairing.sinceMs < repeatedMs) return undefined;
    return `the network settings of the kernel keep being changed and need repeated repair: ${this.#repairing.kinds}`;
  }

  /** The containers' devices that had no bridge at the latest read, or beside Docker's swarm at the latest two. */
  get detached(): readonly string[] {
    return this.#detached;
  }

  /** Whether the latest round could not read or change the kernel. */
  get hasFailed(): boolean {
    return this.#error !== undefined;
  }

  get isTunnelRefused(): boolean {
    return this.#failed?.hasTunnel ?? false;
  }

  /** Whether the balancer has an interface in this network, as far as the daemon knows. */
  hasInterface(vni: number): boolean {
    return this.#interfaces.has(vni);
  }

  /** Whether the balancer has backends for this frontend, as far as the daemon knows. */
  hasFrontend(frontend: string): boolean {
    return this.#assumed?.balancer.rules?.frontends.has(frontend) ?? false;
  }

  /** The kernel's error, if it refuses the changes of this network. */
  errorOf(vni: number): string | undefined {
    return this.#failed?.vnis.has(vni) ? this.#failed.reason : undefined;
  }

  /** The error, if the kernel has got no change for a while because its tables are unknown. */
  get unknownError(): string | undefined {
    return this.#isFaulty && this.#isUnknown ? this.#error : undefined;
  }

  /** Makes the next round read the kernel. */
  invalidate(): void {
    this.#isCurrent = false;
  }

  /** Forgets what was applied, because a bridge came or went with its links. A difference then counts as no repair. */
  forget(): void {
    this.#applied = undefined;
  }

  /** Whether the kernel had the desired tables after the last round. */
  matches(wanted: (have: Tables) => Tables): boolean {
    const known = this.#applied;
    return known ? changesBetween(known, wanted(known)).length === 0 : false;
  }

  /** After a failure it reads the tables again, and makes the missing changes. Calls must not overlap. */
  async reconcile(kernel: Kernel, wanted: (have: Tables) => Tables): Promise<void> {
    const before = this.#error;
    const { clock, engine } = this.#modules;
    this.#faultTimer ??= clock.after(faultMs + engine.slackMs, () => this.#setFaulty(true));
    try {
      await this.#reconcile(kernel, wanted);
    } finally {
      if (this.#error === undefined) {
        this.#faultTimer.cancel();
        this.#faultTimer = undefined;
        if (this.#isFaulty) this.#setFaulty(false);
      } else if (this.#isFaulty && this.#error !== before) this.#modules.faultChanged();
    }
  }

  #setFaulty(isFaulty: boolean): void {
    this.#isFaulty = isFaulty;
    this.#modules.faultChanged();
  }

  async #reconcile(kernel: Kernel, wanted: (have: Tables) => Tables): Promise<void> {
    let failure: unknown;
    for (let tries = 0; ; tries += 1) {
      const known = this.#isCurrent && this.#applied;
      const { have, readError } = known ? { have: known, readError: undefined } : await this.#readOrAssume(kernel);
      const want = wanted(have);
      const changes = changesBetween(have, want);
      // The last pass only reads, to find out which networks still lack their changes.
      if (changes.length > 0 && tries === triesMax) {
        const vnis = new Set(changes.flatMap((change) => ("vni" in change ? change.vni : [])));
        this.#failed = { vnis, reason: messageOf(failure), hasTunnel: changes.some(({ kind }) => kind === "tunnel") };
        this.#error = `cannot change the network settings of the kernel: ${messageOf(failure)}`;
        throw failure;
      }
      try {
        if (changes.length > 0) await kernel.run(changes);
        [this.#applied, this.#assumed, this.#interfaces] = [want, want, want.balancer.interfaces];
        this.#error = readError;
        this.#failed = undefined;
        return;
      } catch (error) {
        failure = error;
        [this.#applied, this.#assumed] = [undefined, undefined];
      } finally {
        if (changes.some(({ kind }) => kind === "set firewall")) this.#modules.firewallSet?.();
      }
    }
  }

  /** Changes go on while the kernel cannot be read, until one of them fails. */
  async #readOrAssume(kernel: Kernel): Promise<{ readonly have: Tables; readonly readError?: string }> {
    try {
      const have = await this.#read(kernel);
      this.#interfaces = have.balancer.interfaces;
      this.#isUnknown = false;
      return { have };
    } catch (error) {
      this.#isCurrent = false;
      this.#error = `cannot read the network settings of the kernel: ${messageOf(error)}`;
      this.#isUnknown = !this.#assumed;
      if (!this.#assumed) throw error;
      return { have: this.#assumed, readError: this.#error };
    }
  }

  async #read(kernel: Kernel): Promise<Tables> {
    const applied = this.#applied;
    this.#applied = undefined;
    this.#isCurrent = true;
    this.#readAtMs = this.#modules.clock.monotonic();
    const [have, flows] = await Promise.all([kernel.read(), kernel.countFlows?.()]);
    this.#sweepPeriod.record(this.#modules.clock.monotonic() - this.#readAtMs);
    // Docker's overlay driver leaves a new container's device without a bridge for a moment.
    const isLasting = (name: string): boolean => !this.#modules.isEngineShared?.() || this.#unbridged.includes(name);
    this.#detached = (have.detached ?? []).filter(isLasting);
    this.#unbridged = have.detached ?? [];
    this.#flows.set(flows?.count ?? 0);
    this.#flowsMax.set(flows?.max ?? 0);
    // The device of a bridge is made before its network has tables.
    const repairs = applied ? changesBetween(have, applied).filter(({ kind }) => kind !== "remove bridge") : [];
    if (repairs.length > 0) {
      this.#repairs.add();
      const kinds = [...new Set(repairs.map(({ kind }) => kind))].join(", ");
      const { sinceMs = this.#readAtMs, reads = 0 } = this.#repairing ?? {};
      this.#repairing = { sinceMs, reads: reads + 1, kinds };
      this.#modules.log.info("repairing overlay networks that another program changed", {
        changes: repairs.length,
        kinds,
      });
    } else this.#repairing = undefined;
    return have;
  }
}
