// Opens a connection to one of several addresses. They are dialled in order. The next one follows as soon as one has
// failed or is slow, so a machine that is gone costs only a moment.
//
// An address that fails may name the right one. That is dialled next, and a dial to it that is under way continues,
// because it may have to accept many others first. A frozen process accepts a connection too, and never answers. So
// while a dial is under way, the rest are asked again from time to time: another leader may have been elected.
//
// Each dial that reaches a manager costs it a handshake. So a large swarm asks less often, and not all nodes at once.

import { type Clock, onAbort, type Timer } from "../../base/index.ts";

/**
 * The target of a redirect gets this many times the usual wait before the others are asked again. The wait then doubles
 * each time.
 */
const redirectDelayFactor = 4;
/** The longest wait before another address is asked. A new leader gives each node 5 s to find it. */
const hedgeDelayMaxMs = 3_000;
/**
 * An address that failed is dialled again when another one names it, up to this many times: it may have become the
 * leader just now.
 */
const redirectsMax = 3;

/** A connection that can be closed if it is not needed. */
interface Closable {
  close(): unknown;
}

export interface HedgedDialOptions<Opened extends Closable> {
  readonly clock: Clock;
  /** After this time without a response the next address is dialled, too. */
  readonly hedgeDelayMs: number;
  /** The time over which a large swarm's nodes spread their reconnects. It is added to `hedgeDelayMaxMs`. */
  readonly spreadMs?: number;
  /** Until then, only the first address is dialled, even if it fails. */
  readonly holdMs?: number;
  /** Aborting it also ends the opened connection. */
  readonly signal: AbortSignal;
  /** It must time out by itself. */
  readonly open: (addr: string, signal: AbortSignal) => Promise<Opened>;
  /**
   * Called for each address that did not open. Returns the address that it named; "" when it answered that it knows
   * none.
   */
  readonly failed: (addr: string, error: unknown) => string | undefined;
}

export interface HedgedDialResult<Opened> {
  readonly addr: string;
  readonly opened: Opened;
}

/**
 * Resolves with the first connection that opens, and closes the others. Rejects with the last failure when none opens.
 * `addrs` must not be empty.
 */
export function hedgedDial<Opened extends Closable>(
  addrs: readonly string[],
  options: HedgedDialOptions<Opened>,
): Promise<HedgedDialResult<Opened>> {
  return new Promise((resolve, reject) => new HedgedDialer(addrs, options, resolve, reject).start());
}

class HedgedDialer<Opened extends Closable> {
  readonly #options: HedgedDialOptions<Opened>;
  readonly #resolve: (first: HedgedDialResult<Opened>) => void;
  readonly #reject: (error: Error) => void;
  readonly #inFlight = new Map<string, AbortController>();
  /** The addresses that are still to be dialled. */
  #remaining: readonly string[];
  /** The addresses that did not open. */
  #failed: readonly string[] = [];
  #redirectTarget: string | undefined;
  #redirects = 0;
  #retryRounds = 0;
  #hedgeTimer: Timer | undefined;
  /** Present while only the first address may be dialled. `isDue`: the next dial waits for its end. */
  #hold: { readonly cancel: () => void; isDue: boolean } | undefined;
  #isDone = false;

  constructor(
    addrs: readonly string[],
    options: HedgedDialOptions<Opened>,
    resolve: (first: HedgedDialResult<Opened>) => void,
    reject: (error: Error) => void,
  ) {
    this.#remaining = addrs;
    this.#options = options;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  start(): void {
    const { clock, signal, holdMs = 0 } = this.#options;
    this.#next();
    if (holdMs === 0 || signal.aborted) return;
    const timer = clock.after(holdMs, () => this.#endHold());
    const unlisten = onAbort(signal, () => this.#endHold());
    const cancel = (): void => {
      timer.cancel();
      unlisten();
    };
    this.#hold = { cancel, isDue: false };
  }

  #endHold(): void {
    const hold = this.#hold;
    this.#hold = undefined;
    hold?.cancel();
    if (hold?.isDue) this.#next();
  }

  /** Dials the next address, if any is left. */
  #next(): void {
    const [addr] = this.#remaining;
    if (addr !== undefined) this.#dial(addr);
  }

  #dial(addr: string): void {
    const { signal, open } = this.#options;
    this.#remaining = this.#remaining.filter((each) => each !== addr);
    if (this.#hold) {
      this.#hold.isDue = true;
      this.#remaining = [addr, ...this.#remaining];
      return;
    }
    const own = new AbortController();
    this.#inFlight.set(addr, own);
    this.#armHedgeTimer();
    open(addr, AbortSignal.any([signal, own.signal])).then(
      (opened) => this.#onOpened(addr, opened),
      (error: unknown) => this.#onDialFailed(addr, error),
    );
  }

  #onOpened(addr: string, opened: Opened): void {
    if (this.#isDone) return void opened.close();
    this.#end(addr);
    this.#resolve({ addr, opened });
  }

  #onDialFailed(addr: string, error: unknown): void {
    this.#inFlight.delete(addr);
    if (this.#isDone) return;
    this.#failed = [...this.#failed, addr];
    const redirectAddr = this.#options.failed(addr, error);
    if (redirectAddr && this.#followRedirect(redirectAddr)) return;
    if (this.#remaining.length > 0) return this.#next();
    // If this manager knows no leader (""), the caller hears that at once, unless a named leader is being dialled.
    const isWorthWaiting = this.#inFlight.size > 0 && (redirectAddr !== "" || this.#isDialingRedirect);
    if (isWorthWaiting) return this.#armHedgeTimer(true);
    this.#end();
    this.#reject(error as Error);
  }

  /** Returns whether the named address is being dialled. */
  #followRedirect(redirectAddr: string): boolean {
    this.#redirectTarget = redirectAddr;
    if (this.#isDialingRedirect) this.#armHedgeTimer();
    else if (this.#redirects < redirectsMax) {
      this.#redirects += 1;
      this.#dial(redirectAddr);
    }
    return this.#isDialingRedirect;
  }

  get #isDialingRedirect(): boolean {
    return this.#redirectTarget !== undefined && this.#inFlight.has(this.#redirectTarget);
  }

  /** `isLong`: a dial under way is the best hope, so the others are left alone for longer. */
  #armHedgeTimer(isLong = this.#isDialingRedirect): void {
    const { clock, hedgeDelayMs, spreadMs = 0 } = this.#options;
    const times = isLong ? redirectDelayFactor * 2 ** this.#retryRounds : 1;
    this.#hedgeTimer?.cancel();
    const delayMs = Math.min(times * hedgeDelayMs, hedgeDelayMaxMs + spreadMs);
    this.#hedgeTimer = clock.after(delayMs, () => this.#onHedgeTimeout());
  }

  #onHedgeTimeout(): void {
    if (this.#remaining.length === 0) {
      this.#retryRounds += 1;
      this.#remaining = this.#failed;
      this.#failed = [];
    }
    this.#next();
  }

  #end(winner?: string): void {
    this.#isDone = true;
    this.#hold?.cancel();
    this.#hedgeTimer?.cancel();
    for (const [addr, dial] of this.#inFlight)
      if (addr !== winner) dial.abort(new Error("another manager responded first"));
  }
}
