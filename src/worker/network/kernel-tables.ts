// Makes the kernel's tables match the wanted tables. It remembers the kernel's entries, so a change does not
// have to read them.

import { type Clock, type Counter, type Gauge, type Log, type Metrics, messageOf } from "../../base/index.js";
import { changesBetween } from "./difference.js";
import type { Kernel, Tables } from "./kernel.js";

/** In one round the kernel may fail this often before it counts as refusing. */
const triesMax = 2;

interface KernelTablesModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}

export class KernelTables {
  readonly #modules: KernelTablesModules;
  readonly #repairs: Counter;
  readonly #flows: Gauge;
  readonly #flowsMax: Gauge;
  /** The tables after the last round; undefined: the round failed, or there was none. */
  #applied: Tables | undefined;
  #isCurrent = false;
  #readAtMs = Number.NEGATIVE_INFINITY;
  #failed: { readonly vnis: ReadonlySet<number>; readonly reason: string } | undefined;

  constructor(modules: KernelTablesModules) {
    this.#modules = modules;
    const { metrics } = modules;
    const help = "Times that overlay networks were found altered and put right.";
    this.#repairs = metrics.counter("skep_worker_network_repairs_total", help);
    this.#flows = metrics.gauge("skep_worker_balancer_flows", "Connections that the load balancer tracks.");
    this.#flowsMax = metrics.gauge("skep_worker_balancer_flows_max", "The most connections that it can track.");
  }

  get readAtMs(): number {
    return this.#readAtMs;
  }

  get hasUplink(): boolean {
    return this.#applied?.hasUplink ?? false;
  }

  /** The kernel's error, if it refuses the changes of this network. */
  errorOf(vni: number): string | undefined {
    return this.#failed?.vnis.has(vni) ? this.#failed.reason : undefined;
  }

  /** Makes the next round read the kernel. */
  invalidate(): void {
    this.#isCurrent = false;
  }

  /** A bridge came or went with the links on it, so a difference is no sign of another program. */
  forget(): void {
    this.#applied = undefined;
  }

  /** After a failure it reads the tables again, and makes the missing changes. Calls must not overlap. */
  async reconcile(kernel: Kernel, wanted: (have: Tables) => Tables): Promise<void> {
    let failure: unknown;
    for (let tries = 0; ; tries += 1) {
      const have = (this.#isCurrent && this.#applied) || (await this.#read(kernel));
      const want = wanted(have);
      const changes = changesBetween(have, want);
      if (changes.length > 0 && tries === triesMax) {
        const vnis = new Set(changes.flatMap((change) => ("vni" in change ? change.vni : [])));
        this.#failed = { vnis, reason: messageOf(failure) };
        throw failure;
      }
      try {
        if (changes.length > 0) await kernel.run(changes);
        this.#applied = want;
        this.#failed = undefined;
        return;
      } catch (error) {
        failure = error;
        this.#applied = undefined;
      }
    }
  }

  async #read(kernel: Kernel): Promise<Tables> {
    const applied = this.#applied;
    this.#applied = undefined;
    this.#isCurrent = true;
    this.#readAtMs = this.#modules.clock.monotonic();
    const [have, flows] = await Promise.all([kernel.read(), kernel.countFlows?.()]);
    this.#flows.set(flows?.count ?? 0);
    this.#flowsMax.set(flows?.max ?? 0);
    const repairs = applied ? changesBetween(have, applied) : [];
    if (repairs.length > 0) {
      this.#repairs.add();
      const kinds = [...new Set(repairs.map(({ kind }) => kind))].join(", ");
      this.#modules.log.info("repairing overlay networks that another program changed", {
        changes: repairs.length,
        kinds,
      });
    }
    return have;
  }
}
