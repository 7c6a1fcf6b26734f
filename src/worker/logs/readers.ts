// Keeps the log subscriptions that are read equal to those that the leader wants: starts new ones, and ends the others.

import { childController, messageOf, ProblemLog, sleep } from "../../base/index.ts";
import type { LogBatch, LogSubscription } from "../../gen/skep/v1/logs.ts";
import { ownLabels } from "../container/names.ts";
import { LogReader, type LogReaderModules } from "./reader.ts";

/** The maximum number of subscriptions read at once. A leader asks for no more, either. */
const readingsMax = 100;
/** How long to wait after the connection to the manager broke. */
const retryMs = 1_000;

/** Sends batches to the leader. Resolves when the leader has them all, or wants no more. */
export type Publish = (batches: AsyncIterable<LogBatch>, signal: AbortSignal) => Promise<void>;

interface ActiveReader {
  readonly controller: AbortController;
  /** The subscription as the leader last sent it. It says where to continue. */
  subscription: LogSubscription;
}

export class LogReaders {
  readonly #modules: LogReaderModules;
  readonly #running = new Map<string, ActiveReader>();

  constructor(node: Parameters<typeof ownLabels>[0], modules: Omit<LogReaderModules, "labels" | "readers">) {
    this.#modules = { ...modules, labels: ownLabels(node), readers: { count: 0 } };
  }

  /** Reads exactly these subscriptions from now on. */
  setSubscriptions(subscriptions: readonly LogSubscription[], publish: Publish): void {
    const wanted = subscriptions.slice(0, readingsMax);
    this.endAll(wanted);
    for (const subscription of wanted) {
      const isNew = !this.#running.has(subscription.id);
      const running = this.#running.getOrInsert(subscription.id, { controller: new AbortController(), subscription });
      running.subscription = subscription;
      if (isNew) void this.#run(running, publish);
    }
  }

  /** Ends all other readers. Without any to keep, the session is over. */
  endAll(kept: readonly LogSubscription[] = []): void {
    for (const [id, { controller }] of this.#running) {
      if (kept.some((each) => each.id === id)) continue;
      controller.abort(new Error("the log subscription has ended"));
      this.#running.delete(id);
    }
  }

  /** Never rejects. A subscription that was read to its end is remembered, so that it does not begin again. */
  async #run(running: ActiveReader, publish: Publish): Promise<void> {
    const { clock, log } = this.#modules;
    const { signal } = running.controller;
    const texts = {
      level: "info",
      failureMessage: "sending logs to the manager failed",
      recoveryMessage: "sending logs to the manager recovered",
    } as const;
    const problemLog = new ProblemLog(texts, log);
    while (!signal.aborted) {
      const attempt = childController(signal);
      try {
        await publish(new LogReader(running.subscription, this.#modules).batches(attempt.signal), attempt.signal);
        return problemLog.recovered();
      } catch (error) {
        if (signal.aborted) return;
        problemLog.failed({ error: messageOf(error), retryMs });
      } finally {
        attempt.abort(new Error("the log stream has ended"));
      }
      await sleep(clock, retryMs, signal).catch(() => undefined);
    }
  }
}
