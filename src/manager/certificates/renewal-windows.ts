// Asks the CA when it wants each certificate renewed (RFC 9773), and moves the renewal into that window.

import { messageOf, millis, wallTime } from "../../base/index.ts";
import type { IssuedCertificate } from "../../gen/skep/v1/certificates.ts";
import type { LoopModules } from "../../store/index.ts";
import { timeInWindowMs } from "./decide.ts";
import { rowOf } from "./rows.ts";
import { authorityOf, type StepContext } from "./steps.ts";

/** Minimum polling interval for a certificate's renewal window. */
const askMinMs = 60_000;
/** Maximum polling interval for a certificate's renewal window. */
const askMaxMs = 6 * 3_600_000;
const afterFailureMs = 3_600_000;

export class RenewalWindows {
  readonly #modules: LoopModules;
  /** When to ask next, by domain name. It is only in memory, so a new leader asks for all names at once. */
  readonly #askAtMs = new Map<string, number>();

  constructor(modules: LoopModules) {
    this.#modules = modules;
  }

  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#askAtMs.keys()) if (!names.has(name)) this.#askAtMs.delete(name);
  }

  /** The time until the next question for the name. */
  waitMs(name: string): number {
    return (this.#askAtMs.get(name) ?? 0) - this.#modules.clock.monotonic();
  }

  async ask(name: string, issued: IssuedCertificate, context: StepContext): Promise<void> {
    const { clock, log } = this.#modules;
    const waitMs = await this.#follow(name, issued, context).catch((error: unknown) => {
      context.signal.throwIfAborted();
      log.debug("the authority names no renewal window", { site: name, reason: messageOf(error) });
      return afterFailureMs;
    });
    this.#askAtMs.set(name, clock.monotonic() + waitMs);
  }

  /** Returns the time until the next question. */
  async #follow(name: string, issued: IssuedCertificate, context: StepContext): Promise<number> {
    const { time, random } = context;
    const authority = await authorityOf(context);
    const window = await authority.renewalWindow(issued.chain);
    if (window === undefined) return askMaxMs;
    // The window is in the CA's time, so the comparisons below use its clock.
    await time.set(authority);
    const renewAtMs = timeInWindowMs(issued, window, time.now(), random.next());
    if (renewAtMs !== millis(issued.renewAt)) await this.#move(name, issued, renewAtMs);
    const askedMs = Math.min(Math.max(window.retryAfterMs ?? askMaxMs, askMinMs), askMaxMs);
    // If the renewal comes before the next question, that question gets the longest delay. Otherwise a CA that calls
    // each new certificate due would cause a storm of orders.
    return renewAtMs - time.now() < askedMs ? askMaxMs : askedMs;
  }

  async #move(name: string, asked: IssuedCertificate, renewAtMs: number): Promise<void> {
    const { writer, log } = this.#modules;
    await writer.update((tx) => {
      const row = rowOf(tx, name);
      // The certificate was replaced or rescheduled while the CA was asked.
      if (row.issued?.chain !== asked.chain || millis(row.issued.renewAt) !== millis(asked.renewAt)) return;
      tx.put("certificate", { ...row, issued: { ...row.issued, renewAt: wallTime(renewAtMs) } });
    });
    log.info("the authority moves a renewal", { site: name, at: new Date(renewAtMs).toISOString() });
  }
}
