// Calls the swarm's webhooks, and guards their secrets. No error and no result quotes a URL or an answer.

import { type Clock, isKind, isRecord, rpcError, truncate, wallTime, within } from "../../../base/index.ts";
import type { ClusterSpec } from "../../../gen/skep/v1/specs.ts";
import {
  payloadName,
  type WebhookKind,
  webhookBody,
  webhookKinds,
  webhookSecretOf,
  webhookUrlIn,
} from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { versionsOf } from "../payloads/versions.ts";
import { refuseInDrill } from "./drill.ts";

/** The webhook timeout. */
const answerMs = 10_000;
const unknownIssuerCodes =
  /^(UNABLE_TO_VERIFY_LEAF_SIGNATURE|UNABLE_TO_GET_ISSUER_CERT_LOCALLY|SELF_SIGNED_CERT_IN_CHAIN|DEPTH_ZERO_SELF_SIGNED_CERT)$/;

/** Posts the JSON, or sends a GET without it. Resolves with the status. It follows no redirect, and reads no body. */
export type CallWebhook = (url: string, json: string | undefined, signal: AbortSignal) => Promise<number>;

export interface WebhooksModules {
  readonly store: View;
  readonly clock: Clock;
  readonly callWebhook?: CallWebhook;
}

export class Webhooks {
  readonly #modules: WebhooksModules;

  constructor(modules: WebhooksModules) {
    this.#modules = modules;
  }

  /** The URL in the current version of the webhook's secret. Secret. */
  urlOf(kind: WebhookKind): string | undefined {
    const { store } = this.#modules;
    const data = secretData(store, webhookSecretOf(store.cluster?.spec, kind) ?? "");
    return data && webhookUrlIn(data);
  }

  /** Resolves with the reason of a failure, or with undefined. */
  async call(kind: WebhookKind, json: string | undefined, signal: AbortSignal): Promise<string | undefined> {
    const { clock, callWebhook } = this.#modules;
    const url = this.urlOf(kind);
    if (url === undefined) return "its secret does not contain a URL";
    if (callWebhook === undefined) return "this manager cannot send requests";
    try {
      const status = await within(clock, answerMs, (bounded) => callWebhook(url, json, bounded), signal);
      if (status >= 200 && status < 300) return undefined;
      return `it responded with status ${status}${status >= 300 && status < 400 ? ", and Skep does not follow redirects" : ""}`;
    } catch (error) {
      signal.throwIfAborted();
      if (isKind(error, "DeadlineExceeded")) return `the request timed out after ${answerMs / 1000} s`;
      // The message of a network error may name the host.
      const code = isRecord(error) ? String(error["code"]) : "";
      if (unknownIssuerCodes.test(code))
        return `the request failed (${code}): add its CA certificate to NODE_EXTRA_CA_CERTS on every manager`;
      return `the request failed${/^[A-Z][A-Z0-9_]{2,60}$/.test(code) ? ` (${code})` : ""}`;
    }
  }

  /** Sends a sample to each webhook, and returns their kinds. Rejects if one of them fails. */
  async test(signal: AbortSignal): Promise<readonly WebhookKind[]> {
    const { store, clock } = this.#modules;
    refuseInDrill(store, "does not call webhooks");
    const kinds = webhookKinds.filter((kind) => webhookSecretOf(store.cluster?.spec, kind));
    if (kinds.length === 0)
      throw rpcError("FailedPrecondition", "the swarm has no webhook: run 'skep swarm update --notify-secret NAME'");
    const message = "This is a test message from 'skep notify test'. Nothing is wrong.";
    const sample = {
      id: "test",
      kind: "test",
      severity: "warning",
      message,
      remedy: "",
      hasEnded: false,
      isSent: false,
    };
    const json = webhookBody(
      store.cluster?.id ?? "",
      [{ ...sample, since: wallTime(clock.now()) }],
      this.urlOf("notify"),
    );
    const reasons = await Promise.all(
      kinds.map((kind) => this.call(kind, kind === "notify" ? json : undefined, signal)),
    );
    const failures = kinds.flatMap((kind, at) =>
      reasons[at] ? `the URL of --${kind}-secret does not work: ${reasons[at]}` : [],
    );
    if (failures.length > 0) throw rpcError("FailedPrecondition", failures.join("; "));
    return kinds;
  }
}

/** Call it after each change of the spec or of a secret's version. `only`: the name of the secret that changed. */
export function checkWebhookSecrets(view: View, spec: ClusterSpec | undefined, only?: string): void {
  for (const kind of webhookKinds) {
    const name = webhookSecretOf(spec, kind);
    if (name === undefined || (only ?? name) !== name) continue;
    const data = secretData(view, name);
    if (data === undefined) {
      const shown = /^[\w.-]+$/.test(name)
        ? `secret not found: ${truncate(name, 64)}`
        : "it takes a secret's name, not a URL";
      throw rpcError("InvalidArgument", `--${kind}-secret: ${shown}`);
    }
    if (webhookUrlIn(data) !== undefined) continue;
    throw rpcError(
      "InvalidArgument",
      `--${kind}-secret: secret ${name} must contain one URL that begins with https:// or http://`,
    );
  }
}

function secretData(view: View, name: string): Uint8Array | undefined {
  const [current] = versionsOf(view, "secret", name);
  return current && payloadName(current) === name ? current.spec?.data : undefined;
}
