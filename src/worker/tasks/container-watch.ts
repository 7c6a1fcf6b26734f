// Follows what happens to this node's containers. The engine's events are only hints; lists of containers are
// authoritative. It lists them after every connection to the engine, and periodically, because events get lost.

import { backoffMs, messageOf, ProblemLog, type Random, sleep, Wake } from "../../base/index.ts";
import type { ContainerEvent, ContainerSummary } from "../../engine/index.ts";
import type { EngineModules } from "../engine-modules.ts";

/** Time between two lists of all containers. */
const resyncMs = 30_000;
/** A new stream may miss events while it opens. So the containers are listed once more after this time. */
const settleMs = 1_000;
const reconnectBackoff = { firstMs: 100, maxMs: 5_000 };

export interface ContainerWatchModules extends EngineModules {
  readonly random: Random;
  /** The labels of the containers in a list. Absent: the labels of this node. */
  readonly listedLabels?: Readonly<Record<string, string>>;
  readonly onEvent: (event: ContainerEvent) => void;
  readonly onList: (containers: readonly ContainerSummary[]) => void;
  /** The event stream disconnected. */
  readonly onDisconnect?: () => void;
  /** The engine gave no answer. */
  readonly onUnresponsive: () => void;
  /** Whether the engine is known to be unresponsive, and that was logged. */
  readonly isUnresponsive: () => boolean;
}

export class ContainerWatch {
  readonly #labels: Readonly<Record<string, string>>;
  readonly #modules: ContainerWatchModules;
  readonly #refreshRequested = new Wake();

  /** `labels`: the labels that mark this node's containers. */
  constructor(labels: Readonly<Record<string, string>>, modules: ContainerWatchModules) {
    this.#labels = labels;
    this.#modules = modules;
  }

  /** Lists the containers again at once. */
  refresh(): void {
    this.#refreshRequested.notify();
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#watchEvents(signal), this.#resyncLoop(signal)]);
  }

  async #watchEvents(signal: AbortSignal): Promise<void> {
    const { engine, clock, random, log, onUnresponsive, isUnresponsive } = this.#modules;
    const texts = {
      // @log Skep retries. If this recurs, fix the cause that the line gives.
      failureMessage: "engine event stream interrupted",
      recoveryMessage: "engine event stream restored",
    };
    const problemLog = new ProblemLog(texts, log);
    for (let failures = 0; ;) {
      const openedMs = clock.monotonic();
      const settled = clock.after(settleMs, () => this.refresh());
      try {
        this.refresh();
        for await (const event of engine.events(this.#labels, signal)) {
          problemLog.recovered();
          this.#modules.onEvent(event);
        }
      } catch (error) {
        signal.throwIfAborted();
        // A stream that breaks once is only opened again. By the second failure, a stopped engine is known to be off.
        if (failures > 0 && !isUnresponsive()) problemLog.failed({ error: messageOf(error) });
      } finally {
        settled.cancel();
      }
      this.#modules.onDisconnect?.();
      onUnresponsive();
      // A stream that has lasted for a while starts the backoff again.
      failures = clock.monotonic() - openedMs > reconnectBackoff.maxMs ? 1 : failures + 1;
      await sleep(clock, backoffMs(reconnectBackoff, failures, random), signal);
    }
  }

  async #resyncLoop(signal: AbortSignal): Promise<void> {
    const { engine, clock, onList, onUnresponsive, listedLabels = this.#labels } = this.#modules;
    for (;;) {
      await this.#refreshRequested.waitAtMost(clock, resyncMs, signal);
      try {
        onList(await engine.list(listedLabels, signal));
      } catch {
        signal.throwIfAborted();
        onUnresponsive();
      }
    }
  }
}
