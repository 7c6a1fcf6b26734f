// The loop that gets a certificate for each name. It runs the steps of several names at once, and no step waits for
// the CA's work.

import { Ages, messageOf, millis, type Random } from "../../base/index.ts";
import type { AcmeAccount, SiteCertificate } from "../../gen/skep/v1/certificates.ts";
import { LeaderLoop, type LoopModules, type RowChange, usesDns } from "../../store/index.ts";
import type { Acme } from "./acme.ts";
import { AuthorityClock } from "./authority-clock.ts";
import { nextStep, type Step } from "./decide.ts";
import { DnsRecords } from "./dns-records.ts";
import type { Fault } from "./failures.ts";
import { Leftovers } from "./leftovers.ts";
import { offerCertificateMetrics } from "./metrics.ts";
import { type Confirmations, Pacing } from "./pacing.ts";
import { RenewalWindows } from "./renewal-windows.ts";
import { currentAccount, putAccount, rowAfter, rowOf, settingsOf } from "./rows.ts";
import { advanceOrder, authorityOf, failedWith, type Outcome, placeOrder, type StepContext } from "./steps.ts";
import { WantedNames } from "./wanted-names.ts";

export interface IssuerModules extends LoopModules {
  readonly random: Random;
  /** Absent: this manager orders nothing. */
  readonly acme?: Acme;
  readonly confirmations: (name: string) => Confirmations;
}

/** Concurrent domain name checks and certificate orders. */
const concurrentStepsMax = 16;
/** The loop looks at least this often, because the wall clock may jump. */
const lookEveryMs = 60_000;
const askTimeEveryMs = 3_600_000;
const concurrentQuestionsMax = 4;
const rowsPerWriteMax = 100;

export class CertificateIssuer extends LeaderLoop<IssuerModules> {
  readonly tables = ["cluster", "service", "certificate"] as const;
  readonly #wanted = new WantedNames(this.modules.store);
  readonly #time = new AuthorityClock(this.modules.clock);
  readonly #failureAges = new Ages(this.modules.clock);
  readonly #pacing = new Pacing(this.modules.clock);
  // @metric {outcome} On the leader: `ordered`, `issued`, or the cause of a failure.
  readonly #attempts = this.modules.metrics.counter("skep_certificate_steps_total", "Steps towards certificates.", [
    "outcome",
  ]);
  readonly #steps = this.newJobs(concurrentStepsMax);
  readonly #timeQuestion = this.newJobs(1);
  readonly #windows = new RenewalWindows(this.modules);
  readonly #windowQuestions = this.newJobs(concurrentQuestionsMax);
  readonly #records = new DnsRecords(this.modules.clock);
  readonly #leftovers = new Leftovers(this.modules);
  /**
   * How many nodes serve the name's HTTP-01 challenge, and how many have yet to. DNS-01 needs none, so it never waits.
   */
  readonly #confirmations = (name: string): Confirmations =>
    usesDns(this.modules.store, name) ? { serving: 1, waiting: 0 } : this.modules.confirmations(name);
  #askTimeAtMs = 0;

  override run(signal: AbortSignal): Promise<void> {
    offerCertificateMetrics(this.modules, signal);
    return super.run(signal);
  }

  override rebuild(): Iterable<unknown> {
    this.#wanted.forget();
    return [];
  }

  override onChanges(changes: readonly RowChange[]): void {
    if (changes.some(({ table }) => table === "cluster")) this.#wanted.forget();
    for (const change of changes) if (change.table !== "service" || this.#wanted.note(change)) this.wakeup.notify();
  }

  async work(signal: AbortSignal): Promise<number | void> {
    const { acme, store, writer } = this.modules;
    // A swarm that was restored for a recovery drill must not order production's certificates.
    if (store.cluster?.isDrill) return;
    if (acme === undefined || this.#wanted.all.size + store.table("certificate").size === 0) return;
    const account = currentAccount(store, acme);
    // The ACME account is missing, or has outdated settings. It is stored first, and the loop runs again.
    if (account === undefined) return writer.update((tx) => putAccount(tx, acme)).then(() => this.wakeup.notify());
    const settings = settingsOf(store, acme);
    const parts = { time: this.#time, records: this.#records };
    return this.#takeSteps({ ...this.modules, ...parts, acme, view: store, settings, account, signal });
  }

  /** Returns how long nothing else is due. */
  async #takeSteps(context: StepContext): Promise<number> {
    const { store } = this.modules;
    const names = new Set([...this.#wanted.all, ...[...store.table("certificate").all()].map(({ id }) => id)]);
    for (const name of this.#failureAges.keys()) if (!names.has(name)) this.#failureAges.forget(name);
    this.#pacing.keepOnly(this.#wanted.all);
    this.#askTime(context);
    const due: SiteCertificate[] = [];
    // The names whose row, or whose stored failure, is to be deleted.
    const untidy: string[] = [];
    let waitMs = this.#askWindows(context);
    for (const name of names) {
      if (this.#steps.has(name)) continue;
      const row = rowOf(store, name);
      // Leftovers are the DNS-01 records of orders that have ended. They are deleted before any other step.
      const clearMs = this.#leftovers.waitMs(row, this.#wanted.all.has(name));
      if (clearMs <= 0) {
        this.#steps.start(name, (signal) => this.#leftovers.clear(row, { ...context, signal }));
        continue;
      }
      waitMs = Math.min(waitMs, Math.ceil(clearMs));
      const step = this.#stepOf(row, context.account);
      if (step.kind === "delete" || step.kind === "forget-failure") {
        untidy.push(name);
        continue;
      }
      const leftMs = step.kind === "wait" ? step.ms : this.#pacing.waitMs(row, this.#confirmations);
      if (leftMs > 0) waitMs = Math.min(waitMs, Math.ceil(leftMs));
      else due.push(row);
    }
    due.sort((a, b) => rankOf(a) - rankOf(b));
    for (const row of due) this.#steps.start(row.id, (signal) => this.#takeStep(row, { ...context, signal }));
    if (untidy.length > 0) await this.#tidy(untidy.slice(0, rowsPerWriteMax), context.account);
    return waitMs;
  }

  #stepOf(row: SiteCertificate, { settings, generation }: AcmeAccount): Step {
    return nextStep({
      row,
      isWanted: this.#wanted.all.has(row.id),
      directory: settings?.directory ?? "",
      generation,
      nowMs: this.#time.now(),
      failureAgeMs: row.failure ? this.#failureAges.of(row.id, millis(row.failure.at)) : 0,
    });
  }

  /** Asks the CA when it wants each valid certificate renewed (RFC 9773). Returns the time until the next question. */
  #askWindows(context: StepContext): number {
    this.#windows.keepOnly(this.#wanted.all);
    let waitMs = lookEveryMs;
    for (const name of this.#wanted.all) {
      const { issued } = rowOf(this.modules.store, name);
      if (issued?.directory !== context.settings.directory || millis(issued.renewAt) <= this.#time.now()) continue;
      const leftMs = this.#windows.waitMs(name);
      if (leftMs > 0) waitMs = Math.min(waitMs, Math.ceil(leftMs));
      else this.#windowQuestions.start(name, (signal) => this.#windows.ask(name, issued, { ...context, signal }));
    }
    return waitMs;
  }

  /** Asks the CA for the time. */
  #askTime(context: StepContext): void {
    const { settings } = context;
    // A leader whose clock is behind learns here that certificates are due. A failure shows at the next renewal.
    const { store, clock, log } = this.modules;
    if (clock.monotonic() < this.#askTimeAtMs) return;
    if (![...this.#wanted.all].some((name) => rowOf(store, name).issued?.directory === settings.directory)) return;
    this.#askTimeAtMs = clock.monotonic() + askTimeEveryMs;
    this.#timeQuestion.start("time", (signal) =>
      authorityOf({ ...context, signal })
        .then((authority) => this.#time.set(authority))
        .catch((error: unknown) => log.debug("the authority does not tell its time", { reason: messageOf(error) })),
    );
  }

  async #tidy(names: readonly string[], account: AcmeAccount): Promise<void> {
    await this.modules.writer.update((tx) => {
      this.#wanted.forget();
      for (const row of names.flatMap((name) => tx.table("certificate").get(name) ?? [])) {
        const { kind } = this.#stepOf(row, account);
        if (kind === "delete") tx.delete("certificate", row.id);
        if (kind === "forget-failure") tx.put("certificate", { ...row, failure: undefined });
      }
    });
  }

  async #takeStep(row: SiteCertificate, context: StepContext): Promise<void> {
    // The row notes the DNS token before the record is created, so any later leader can delete the record (CE6).
    const dnsSecret = row.order && usesDns(context.view, row.id) ? context.settings.dns?.secret : undefined;
    if (dnsSecret !== undefined && dnsSecret !== row.dnsSecret)
      return this.modules.writer.update((tx) => tx.put("certificate", { ...rowOf(tx, row.id), dnsSecret }));
    await this.#record(row, await this.#attempt(row, context), context).catch((error: unknown) => {
      this.#pacing.noteLostWrite(row.id);
      throw error;
    });
  }

  async #attempt(row: SiteCertificate, context: StepContext): Promise<Outcome> {
    try {
      if (row.order?.directory === context.settings.directory) {
        const answers = this.#pacing.answers(row, this.#confirmations);
        return this.#pacing.evaluate(row.id, await advanceOrder(row, row.order, answers, context));
      }
      const outcome = await placeOrder(row, context, () => this.#stepOf(row, context.account).kind === "order");
      return outcome.kind === "waiting" ? outcome : this.#pacing.evaluate(row.id, outcome);
    } catch (error) {
      return this.#pacing.evaluate(row.id, await failedWith(row.id, error, context));
    }
  }

  async #record(before: SiteCertificate, outcome: Outcome, { account, signal }: StepContext): Promise<void> {
    const { writer, clock, log } = this.modules;
    signal.throwIfAborted();
    const facts = { generation: account.generation, nowMs: clock.now(), authorityNowMs: this.#time.now() };
    if (outcome.kind === "waiting" && rowAfter(before, outcome, facts) === before) return;
    await writer.update((tx) => {
      const row = rowOf(tx, before.id);
      // A user has asked for a new attempt during the check, so the check is out of date.
      if (outcome.kind === "failed" && outcome.fault.isCheck && row.meta?.version !== before.meta?.version) return;
      tx.put("certificate", rowAfter(row, outcome, facts));
    });
    if (outcome.kind === "gone" || outcome.kind === "waiting") return;
    this.#attempts.add(1, { outcome: outcome.kind === "failed" ? outcome.fault.fault : outcome.kind });
    if (outcome.kind === "failed") this.#logFailure(before, outcome.fault);
    else if (outcome.kind === "ordered") log.info("certificate ordered", { site: before.id });
    else log.info("certificate issued", { site: before.id });
  }

  #logFailure({ id, failure }: SiteCertificate, { message, isCheck }: Fault): void {
    // The leader's own preflight check repeats often, so an unchanged result is logged only once.
    if (isCheck && failure?.message === message) return;
    // @log `skep system status` suggests a fix. The site keeps using its current certificate, if it has one.
    this.modules.log.warn("no new certificate", { site: id, reason: message });
  }
}

/** Orders that are under way come first, and names that have failed come last. */
function rankOf({ order, failure }: SiteCertificate): number {
  return order ? 0 : failure ? 2 : 1;
}
