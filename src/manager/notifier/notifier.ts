// The leader's loop that looks at the problems, stores the alerts and calls the webhooks.

import { millis, truncate, wallTime } from "../../base/index.ts";
import type { Problem } from "../../docker/index.ts";
import { type Alert, Outbox, type WebhookFailure } from "../../gen/skep/v1/notifications.ts";
import { deepEqual, firstBatch, outboxId, settingOf, type WebhookKind, webhookBody } from "../../model/index.ts";
import { LeaderLoop, type LoopModules } from "../../store/index.ts";
import type { Webhooks } from "../control/index.ts";
import { AlertTimer, afterDelivery, unsent } from "./alerts.ts";
import { outageAlert } from "./outage.ts";

const lookEveryMs = 5_000;
/** @limit Notifications: minimum interval between notifications */
const messageGapMs = 30_000;
/** The initial backoff after a failed notification; it doubles with each failure. */
const retryMs = 10_000;
/** The maximum backoff after a failed notification. */
const retryMaxMs = 600_000;
/** The interval between heartbeats to the external monitor. */
const monitorEveryMs = 60_000;
const messageMax = 400;

export interface NotifierModules extends LoopModules {
  readonly webhooks: Pick<Webhooks, "urlOf" | "call">;
  /** The open problems as a viewer sees them, the most urgent first. */
  readonly problems: () => Promise<readonly Problem[]>;
  readonly readIndex: () => Promise<unknown>;
}

/** When a URL may be called again. The time is monotonic. */
interface Pace {
  readonly url: string | undefined;
  readonly failures: number;
  readonly nextMs: number;
}

export class Notifier extends LeaderLoop<NotifierModules> {
  readonly tables = ["cluster"] as const;
  readonly #paces = new Map<WebhookKind, Pace>();
  // @metric On the leader. `webhook` is notify or monitor, and `result` is ok or failed.
  readonly #requests = this.modules.metrics.counter("skep_webhook_requests_total", "Requests to webhooks.", [
    "webhook",
    "result",
  ]);
  #alertTimer = new AlertTimer();

  async work(signal: AbortSignal): Promise<number | void> {
    const { store, writer } = this.modules;
    // A swarm that was restored for a drill must not call the real swarm's webhooks.
    if (store.cluster?.isDrill) return;
    const { notifySecret = "", monitorSecret = "" } = store.cluster?.spec ?? {};
    if (notifySecret === "") this.#alertTimer = new AlertTimer();
    if (notifySecret === "" && monitorSecret === "") {
      if (store.table("outbox").size > 0) await writer.update((tx) => tx.delete("outbox", outboxId));
      return;
    }
    if (notifySecret === "") await this.#store({ secret: "", alerts: [], notifyFailure: undefined });
    else await this.#notify(notifySecret, signal);
    if (monitorSecret === "") await this.#store({ monitorFailure: undefined });
    // The external monitor gets no heartbeat while notifications fail, so it raises the alarm that the webhook cannot.
    else if (this.#outbox.notifyFailure === undefined && (await this.#mayCall("monitor")))
      await this.#store({ monitorFailure: await this.#call("monitor", undefined, signal) });
    return lookEveryMs;
  }

  async #notify(secret: string, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.modules;
    const open = await this.#openProblems();
    const before = this.#outbox;
    // Another webhook knows none of the open problems.
    const stored =
      before.secret === secret
        ? before.alerts
        : afterDelivery(before.alerts).map((alert) => ({ ...alert, isSent: false }));
    const timed = open ? this.#alertTimer.next(stored, open, clock.monotonic(), clock.now()) : stored;
    // The last period without a leader. It can be reported only after it has ended.
    const outage = outageAlert(store);
    // Skip an outage from before this webhook was set, or the setting was turned on.
    const isWanted = before.secret === secret && settingOf("early-warnings", store.cluster) === "on";
    const isNews = outage && isWanted && millis(outage.endedAt) !== millis(before.outageEndedAt);
    const alerts = isNews ? [...timed, outage.alert] : timed;
    const news = unsent(alerts);
    await this.#store({
      secret,
      alerts,
      outageEndedAt: outage?.endedAt,
      ...(news.length === 0 && { notifyFailure: undefined }),
    });
    if (news.length === 0 || !(await this.#mayCall("notify"))) return;
    const swarmId = store.cluster?.id ?? "";
    const url = this.modules.webhooks.urlOf("notify");
    const batch = firstBatch(swarmId, news, url);
    const notifyFailure = await this.#call("notify", webhookBody(swarmId, batch, url), signal);
    await this.#store({ notifyFailure, alerts: notifyFailure ? alerts : afterDelivery(alerts, batch) });
  }

  /** Undefined: the scan failed. That must not stop the leader's other loops. */
  async #openProblems(): Promise<readonly Alert[] | undefined> {
    try {
      const problems = await this.modules.problems();
      return problems.flatMap((problem) => (problem.Kind === "notify-failing" ? [] : alertOf(problem)));
    } catch (error) {
      // @log Bug. No new alerts are sent to the webhook until a scan succeeds.
      this.modules.log.error("the scan for notifications failed", { error });
      return undefined;
    }
  }

  /** Whether a call is allowed. A new URL is called at once. A leader that was frozen or cut off calls nobody. */
  async #mayCall(kind: WebhookKind): Promise<boolean> {
    const { webhooks, clock, readIndex } = this.modules;
    if (this.#paces.get(kind)?.url !== webhooks.urlOf(kind)) this.#paces.delete(kind);
    if (clock.monotonic() < (this.#paces.get(kind)?.nextMs ?? Number.NEGATIVE_INFINITY)) return false;
    const [round] = await Promise.allSettled([readIndex()]);
    return round.status === "fulfilled";
  }

  async #call(kind: WebhookKind, json: string | undefined, signal: AbortSignal): Promise<WebhookFailure | undefined> {
    const { webhooks, clock, log } = this.modules;
    const url = webhooks.urlOf(kind);
    const startMs = clock.monotonic();
    const reason = await webhooks.call(kind, json, signal);
    const failures = reason === undefined ? 0 : (this.#paces.get(kind)?.failures ?? 0) + 1;
    const waitMs = failures === 0 ? messageGapMs : Math.min(retryMaxMs, retryMs * 2 ** (failures - 1));
    // The monitor's request is due in the last look before the minute is over.
    const nextMs = kind === "monitor" ? startMs + monitorEveryMs - lookEveryMs : clock.monotonic() + waitMs;
    this.#paces.set(kind, { url, failures, nextMs });
    this.#requests.add(1, { webhook: kind, result: reason === undefined ? "ok" : "failed" });
    if (reason === undefined) return undefined;
    // @log The leader retries. Check the URL with `skep notify test`.
    if (failures === 1) log.warn("webhook failed", { webhook: kind, error: reason });
    return { reason, since: this.#outbox[`${kind}Failure`]?.since ?? wallTime(clock.now()) };
  }

  get #outbox(): Outbox {
    return this.modules.store.table("outbox").get(outboxId) ?? Outbox.fromPartial({ id: outboxId });
  }

  /** Only this loop writes the row, so it cannot change in between. */
  async #store(changes: Partial<Outbox>): Promise<void> {
    const row = { ...this.#outbox, ...changes };
    if (!deepEqual(row, this.#outbox)) await this.modules.writer.update((tx) => tx.put("outbox", row));
  }
}

function alertOf({ ID, Kind, Severity, Message, Remedies: [remedy = ""], Since }: Problem): Alert {
  return {
    id: ID,
    kind: Kind,
    severity: Severity,
    message: truncate(Message, messageMax),
    remedy: truncate(remedy, messageMax / 2),
    since: wallTime(Date.parse(Since) || 0),
    hasEnded: false,
    isSent: false,
  };
}
