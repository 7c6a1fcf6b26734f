// Keeps the last events of one store, and passes new ones on to readers.

import { type Clock, type Log, messageOf, onAbort, Wake, wallTime } from "../../base/index.js";
import type { Control } from "../../manager/control/index.js";
import { eventOf, type SwarmEvent } from "./swarm.js";

/** The number of events kept, as in Docker. */
const keptMax = 256;
/** The maximum number of events that wait for a slow reader; then it loses the oldest. */
const waitingMax = 10_000;

export class SwarmEvents {
  readonly #kept: SwarmEvent[] = [];
  readonly #readers = new Set<Reader>();
  readonly #clock: Clock;
  /** Aborts when the manager or the leadership behind these events ends. */
  readonly signal: AbortSignal;

  constructor(modules: { readonly control: Control; readonly clock: Clock; readonly log: Log }) {
    const { control, clock, log } = modules;
    this.#clock = clock;
    this.signal = control.signal;
    this.#follow(control).catch((error: unknown) => {
      if (!control.signal.aborted) log.error("swarm events stopped", { error: messageOf(error) });
    });
  }

  /** Yields the kept events, then new ones until `signal` aborts. */
  async *read(signal: AbortSignal): AsyncGenerator<SwarmEvent, void, void> {
    const reader = new Reader(this.#kept);
    this.#readers.add(reader);
    const unlistens = [signal, this.signal].map((each) => onAbort(each, () => reader.end()));
    try {
      for (let event = await reader.next(); event !== undefined; event = await reader.next()) yield event;
    } finally {
      this.#readers.delete(reader);
      for (const unlisten of unlistens) unlisten();
    }
  }

  async #follow(control: Control): Promise<void> {
    for await (const { changes, resync } of control.watch(control.signal)) {
      if (resync) this.#missed();
      for (const change of changes) {
        const event = eventOf(change, control.view, wallTime(this.#clock.now()));
        if (event !== undefined) this.#push(event);
      }
    }
  }

  /**
   * A snapshot replaced changes that were not seen one by one. So readers end, and clients know that they must look
   * again.
   */
  #missed(): void {
    this.#kept.length = 0;
    for (const reader of this.#readers) reader.end();
  }

  #push(event: SwarmEvent): void {
    this.#kept.push(event);
    if (this.#kept.length > keptMax) this.#kept.shift();
    for (const reader of this.#readers) reader.push(event);
  }
}

class Reader {
  readonly #waiting: SwarmEvent[];
  #ended = false;
  readonly #wake = new Wake();

  constructor(kept: readonly SwarmEvent[]) {
    this.#waiting = [...kept];
  }

  push(event: SwarmEvent): void {
    this.#waiting.push(event);
    if (this.#waiting.length > waitingMax) this.#waiting.shift();
    this.#wake.notify();
  }

  end(): void {
    this.#ended = true;
    this.#wake.notify();
  }

  /** Undefined at the end. */
  async next(): Promise<SwarmEvent | undefined> {
    while (this.#waiting.length === 0 && !this.#ended) await this.#wake.next();
    return this.#waiting.shift();
  }
}
