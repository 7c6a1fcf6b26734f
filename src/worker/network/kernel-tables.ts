// Brings the kernel's tables in line with the wanted tables. It remembers the kernel's entries, so a change does not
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
  #left: Tables | undefined;
  #isSure = false;
  #readAtMs = Number.NEGATIVE_INFINITY;
  #refused: { readonly vnis: ReadonlySet<number>; readonly reason: string } | undefined;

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
    return this.#left?.hasUplink ?? false;
  }

  /** The kernel's error, if it refuses the changes of this network. */
  refusalOf(vni: number): string | undefined {
    return this.#refused?.vnis.has(vni) ? this.#refused.reason : undefined;
  }

  /** Makes the next round read the kernel. */
  doubt(): void {
    this.#isSure = false;
  }

  /** A bridge came or went with the links on it, so a difference is no sign of another program. */
  forget(): void {
    this.#left = undefined;
  }

  /** After a failure it reads the tables again, and makes the missing changes. Calls must not overlap. */
  async bring(kernel: Kernel, wanted: (have: Tables) => Tables): Promise<void> {
    let failure: unknown;
    for (let tries = 0; ; tries += 1) {
      const have = (this.#isSure && this.#left) || (await this.#read(kernel));
      const want = wanted(have);
      const changes = changesBetween(have, want);
      if (changes.length > 0 && tries === triesMax) {
        const vnis = new Set(changes.flatMap((change) => ("vni" in change ? change.vni : [])));
        this.#refused = { vnis, reason: messageOf(failure) };
        throw failure;
      }
      try {
        if (changes.length > 0) await kernel.run(changes);
        this.#left = want;
        this.#refused = undefined;
        return;
      } catch (error) {
        failure = error;
        this.#left = undefined;
      }
    }
  }

  async #read(kernel: Kernel): Promise<Tables> {
    const left = this.#left;
    this.#left = undefined;
    this.#isSure = true;
    this.#readAtMs = this.#modules.clock.monotonic();
    const [have, flows] = await Promise.all([kernel.read(), kernel.countFlows?.()]);
    this.#flows.set(flows?.count ?? 0);
    this.#flowsMax.set(flows?.max ?? 0);
    const repairs = left ? changesBetween(have, left) : [];
    if (repairs.length > 0) {
      this.#repairs.add();
      const kinds = [...new Set(repairs.map(({ kind }) => kind))].join(", ");
      this.#modules.log.info("overlay networks were altered and are put right", { changes: repairs.length, kinds });
    }
    return have;
  }
}
