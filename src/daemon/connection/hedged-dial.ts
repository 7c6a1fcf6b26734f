// Opens a connection to one of several addresses. They are dialled in order. The next one follows as soon as one has
// failed or is slow, so a machine that is gone costs only a moment.
//
// An address that fails may name the right one. That is dialled next, and a dial to it that is under way continues,
// because it may have to accept many others first. A frozen process accepts a connection too, and never answers. So
// while a dial is under way, the rest are asked again from time to time: another leader may have been elected.

import type { Clock, Timer } from "../../base/index.js";

/**
 * The target of a redirect gets this many times the usual wait before the others are asked again. The wait then doubles
 * each time.
 */
const namedPatience = 4;
/** The longest wait before another address is asked. A new leader gives each node 5 s to find it. */
const patienceMaxMs = 3_000;
/**
 * An address that failed is dialled again when another one names it, up to this many times: it may have become the
 * leader just now.
 */
const namedMax = 3;

/** A connection that can be closed if it is not needed. */
interface Closable {
  close(): unknown;
}

export interface FirstOpenOptions<Opened extends Closable> {
  readonly clock: Clock;
  /** After this time without an answer the next address is dialled, too. */
  readonly patienceMs: number;
  /** Aborting it also ends the opened connection. */
  readonly signal: AbortSignal;
  /** It must have a bound of its own. */
  readonly open: (addr: string, signal: AbortSignal) => Promise<Opened>;
  /**
   * Called for each address that did not open. Returns the address that it named; "" when it answered that it knows
   * none.
   */
  readonly failed: (addr: string, error: unknown) => string | undefined;
}

export interface FirstOpened<Opened> {
  readonly addr: string;
  readonly opened: Opened;
}

/**
 * Resolves with the first connection that opens, and closes the others. Rejects with the last failure when none opens.
 * `addrs` must not be empty.
 */
export function firstOpen<Opened extends Closable>(
  addrs: readonly string[],
  options: FirstOpenOptions<Opened>,
): Promise<FirstOpened<Opened>> {
  return new Promise((resolve, reject) => new Dials(addrs, options, resolve, reject).next());
}

class Dials<Opened extends Closable> {
  readonly #options: FirstOpenOptions<Opened>;
  readonly #resolve: (first: FirstOpened<Opened>) => void;
  readonly #reject: (error: Error) => void;
  readonly #underWay = new Map<string, AbortController>();
  /** The addresses that are still to be dialled. */
  #rest: readonly string[];
  /** The addresses that did not open. */
  #failed: readonly string[] = [];
  #named: string | undefined;
  #namings = 0;
  #asksAgain = 0;
  #patience: Timer | undefined;
  #isOver = false;

  constructor(
    addrs: readonly string[],
    options: FirstOpenOptions<Opened>,
    resolve: (first: FirstOpened<Opened>) => void,
    reject: (error: Error) => void,
  ) {
    this.#rest = addrs;
    this.#options = options;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  /** Dials the next address, if any is left. */
  next(): void {
    const [addr] = this.#rest;
    if (addr !== undefined) this.#dial(addr);
  }

  #dial(addr: string): void {
    const { signal, open } = this.#options;
    this.#rest = this.#rest.filter((each) => each !== addr);
    const own = new AbortController();
    this.#underWay.set(addr, own);
    this.#bePatient();
    open(addr, AbortSignal.any([signal, own.signal])).then(
      (opened) => this.#opened(addr, opened),
      (error: unknown) => this.#didNotOpen(addr, error),
    );
  }

  #opened(addr: string, opened: Opened): void {
    if (this.#isOver) return void opened.close();
    this.#end(addr);
    this.#resolve({ addr, opened });
  }

  #didNotOpen(addr: string, error: unknown): void {
    this.#underWay.delete(addr);
    if (this.#isOver) return;
    this.#failed = [...this.#failed, addr];
    const named = this.#options.failed(addr, error);
    if (named && this.#heed(named)) return;
    if (this.#rest.length > 0) return this.next();
    const isWorthWaiting = this.#underWay.size > 0 && (named !== "" || this.#isNamedUnderWay);
    if (isWorthWaiting) return this.#bePatient(true);
    this.#end();
    this.#reject(error as Error);
  }

  /** Returns whether the named address is being dialled. */
  #heed(named: string): boolean {
    this.#named = named;
    if (this.#isNamedUnderWay) this.#bePatient();
    else if (this.#namings < namedMax) {
      this.#namings += 1;
      this.#dial(named);
    }
    return this.#isNamedUnderWay;
  }

  get #isNamedUnderWay(): boolean {
    return this.#named !== undefined && this.#underWay.has(this.#named);
  }

  /** `isLong`: a dial under way is the best hope, so the others are left alone for longer. */
  #bePatient(isLong = this.#isNamedUnderWay): void {
    const { clock, patienceMs } = this.#options;
    const times = isLong ? namedPatience * 2 ** this.#asksAgain : 1;
    this.#patience?.cancel();
    this.#patience = clock.after(Math.min(times * patienceMs, patienceMaxMs), () => this.#losePatience());
  }

  #losePatience(): void {
    if (this.#rest.length === 0) {
      this.#asksAgain += 1;
      this.#rest = this.#failed;
      this.#failed = [];
    }
    this.next();
  }

  #end(kept?: string): void {
    this.#isOver = true;
    this.#patience?.cancel();
    for (const [addr, dial] of this.#underWay)
      if (addr !== kept) dial.abort(new Error("another manager answered first"));
  }
}
