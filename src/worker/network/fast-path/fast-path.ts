// Keeps the fast path's tables current. It runs beside the reconciler, and nothing waits for it: the bridges carry all
// frames that the fast path does not take.

import { type Environment, type Gauge, messageOf, ProblemLog, sleep, Wake } from "../../../base/index.ts";
import { EndpointState, type NetworkEndpoint } from "../../../gen/skep/v1/dispatcher.ts";
import { type Batch, nft } from "../batch.ts";
import { CheckPeriod } from "../check-period.ts";
import { isSameSet } from "../collections.ts";
import { type Device, parseList } from "../iproute.ts";
import type { Tables } from "../kernel.ts";
import { parseListed } from "../nft.ts";
import type { KnownNetwork } from "../rows.ts";
import { setNames } from "./rules.ts";
import { protectSavedRulesets } from "./saved-ruleset.ts";
import { type FastNetworks, fastNetworks, fastPathChange, listPorts, listTables } from "./tables.ts";

/** Time between two reads of the kernel. It finds the containers that the engine restarted by itself. */
const sweepMs = 20_000;
/** Changes that come within this time are programmed together, after the tasks that caused them have started. */
const gatherMs = 500;
/** A container may end between the read and the change, and older kernels then refuse the whole change. */
const triesMax = 3;

export interface FastPathModules extends Omit<Environment, "random"> {
  /** Returns the output of a program. Rejects if the program fails. */
  readonly call: (batch: Batch) => Promise<string | undefined>;
}

/**
 * The *fast path* is a set of nft rules that hands a frame from one device on a bridge straight to another, past the
 * bridge and the host's firewall hooks.
 */
export class FastPath {
  readonly #modules: FastPathModules;
  readonly #wake = new Wake();
  readonly #trouble: ProblemLog;
  readonly #ports: Gauge;
  /** Undefined: the reconciler has not read the kernel yet. */
  #wanted: FastNetworks | undefined;
  /** The states of this node's endpoints. When a state changes, a container has come or gone. */
  #states: ReadonlySet<string> = new Set();
  /** Whether the kernel is known to have no table. */
  #isEmpty = false;
  #isProtected = false;
  #last: Promise<void> = Promise.resolve();

  constructor(modules: FastPathModules) {
    this.#modules = modules;
    const texts = {
      // @log Traffic still flows, with more CPU time. The kernel or nft may lack `fwd`. Skep retries.
      failureMessage: "the fast path of overlay networks is not available",
      recoveryMessage: "the fast path of overlay networks is available again",
    };
    this.#trouble = new ProblemLog(texts, modules.log);
    // @metric Each network has two devices, plus one per container. At 0, all frames go through the bridges.
    this.#ports = modules.metrics.gauge("skep_worker_fast_path_devices", "Network devices that use the fast path.");
  }

  /** Takes the tables that the reconciler is about to program. A change that concerns only the tasks of other nodes causes no work. */
  want(networks: readonly KnownNetwork[], tables: Tables, local: string, pathMtu?: number): void {
    const wanted = fastNetworks(networks, tables, local, pathMtu);
    const own = networks.flatMap(({ index }) => [...index.on(local)]);
    const keyOf = ({ ip, state }: NetworkEndpoint): string => `${ip} ${state}`;
    const states = new Set(own.map(keyOf));
    const starting = new Set(own.flatMap(({ state, serviceId }) => (state === EndpointState.IDLE ? serviceId : [])));
    // A new container's device needs its own chain. Replicas that start together get theirs when the last one runs, or
    // at the next sweep. An IDLE endpoint takes no connections yet.
    const canWait = (each: NetworkEndpoint): boolean =>
      this.#states.has(keyOf(each)) || (each.state === EndpointState.SERVING && starting.has(each.serviceId));
    const isKnown = this.#wanted && isSame(this.#wanted, wanted) && own.every(canWait);
    [this.#wanted, this.#states] = [wanted, states];
    if (!isKnown) this.#wake.notify();
  }

  /** Starts a check. Another program may have changed rules or devices. */
  invalidate(): void {
    this.#wake.notify();
  }

  /** Runs until the signal is aborted. Aborting removes nothing. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    for (const period = new CheckPeriod(sweepMs); ;) {
      await this.#wake.waitAtMost(clock, period.ms, signal);
      await sleep(clock, gatherMs, signal);
      const startedMs = clock.monotonic();
      await this.update();
      period.record(clock.monotonic() - startedMs);
    }
  }

  /** Makes the kernel match the latest tables. Never rejects. */
  update(): Promise<void> {
    this.#last = this.#last.then(() => this.#update());
    return this.#last;
  }

  async #update(): Promise<void> {
    const wanted = this.#wanted;
    if (!wanted || (wanted.size === 0 && this.#isEmpty)) return;
    let failure: unknown;
    for (let tries = 0; tries < triesMax; tries += 1) {
      try {
        await this.#apply(wanted);
        return this.#trouble.recovered();
      } catch (error) {
        failure = error;
      }
    }
    this.#trouble.failed({ error: messageOf(failure) });
    // Tables that cannot follow the rows go, so the bridges decide alone.
    await this.#apply(new Map()).catch(() => undefined);
  }

  async #apply(wanted: FastNetworks): Promise<void> {
    const { call } = this.#modules;
    this.#isEmpty = false;
    // The tables name devices that are gone after a boot, which would make a saved copy of the ruleset fail to load.
    if (wanted.size > 0 && !this.#isProtected) {
      await call(protectSavedRulesets);
      this.#isProtected = true;
    }
    const [tables = "", links = ""] = await Promise.all([call(listTables), call(listPorts)]);
    const { text, ports } = fastPathChange(parseListed(tables), parseList<Device>(links), wanted);
    if (text !== "") await call(nft(text));
    this.#ports.set(ports);
    this.#isEmpty = wanted.size === 0;
  }
}

function isSame(a: FastNetworks, b: FastNetworks): boolean {
  return (
    a.size === b.size &&
    [...a].every(([vni, { ingressSubnet, segmentMax, sets }]) => {
      const other = b.get(vni);
      if (!other || other.ingressSubnet !== ingressSubnet || other.segmentMax !== segmentMax) return false;
      return setNames.every((name) => isSameSet(sets[name], other.sets[name]));
    })
  );
}
