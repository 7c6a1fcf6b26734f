// Reads the responses of a CA, and decides which errors are transient. Pure.

import { exponentialMs, isRecord, tryParseJson } from "../../base/index.ts";
import type { AuthorityProblem, RenewalWindow } from "./acme.ts";

export type Fields = Readonly<Record<string, unknown>>;

export interface Answer {
  readonly status: number;
  readonly text: string;
  /** Empty: the body is no JSON object. */
  readonly json: Fields;
  readonly location: string;
  readonly nonce: string;
  readonly timeMs: number | undefined;
  readonly retryAfterMs: number | undefined;
}

export function answerOf(status: number, headers: Fields, text: string, nowMs: number): Answer {
  const timeMs = Date.parse(textOf(headers["date"])) || undefined;
  const retryAfter = textOf(headers["retry-after"]);
  const waitMs = /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1000 : Date.parse(retryAfter) - (timeMs ?? nowMs);
  const location = textOf(headers["location"]);
  const nonce = textOf(headers["replay-nonce"]);
  const json = fieldsOf(tryParseJson(text));
  return { status, text, json, location, nonce, timeMs, retryAfterMs: waitMs > 0 ? waitMs : undefined };
}

/** Reads a problem document (RFC 7807). */
export function problemIn(data: unknown): AuthorityProblem {
  const { type, detail } = fieldsOf(data);
  return { type: textOf(type).split(":").at(-1) ?? "", detail: textOf(detail) };
}

/** Reads renewal information (RFC 9773). Undefined: it has no valid window. */
export function windowIn({ json, retryAfterMs }: Answer): RenewalWindow | undefined {
  const { start, end } = fieldsOf(json["suggestedWindow"]);
  const startMs = Date.parse(textOf(start));
  const endMs = Date.parse(textOf(end));
  return startMs < endMs ? { startMs, endMs, retryAfterMs } : undefined;
}

/** Time spent retrying a request when the CA asks for short delays. */
const askedWaitsMaxMs = 60_000;
/** Time spent retrying a request while the CA fails or cannot find the order. */
const ownWaitsMaxMs = 15_000;
const triesMax = 20;
const backoff = { firstMs: 500, maxMs: 4_000 };

export interface Attempts {
  readonly tries: number;
  readonly waitedMs: number;
  /** The request names something that the CA has made, and that its replicas may not have yet. */
  readonly mayLag: boolean;
}

/** The wait before a refused request is sent again. Undefined: the refusal is final. */
export function repeatAfterMs(problem: AuthorityProblem, { tries, waitedMs, mayLag }: Attempts): number | undefined {
  const { type, status = 0, retryAfterMs } = problem;
  if (tries >= triesMax) return undefined;
  if (type === "badNonce") return 0;
  const mayAskForDelay = status === 429 || status >= 500;
  if (mayAskForDelay && retryAfterMs !== undefined)
    return waitedMs + retryAfterMs <= askedWaitsMaxMs ? retryAfterMs : undefined;
  const isBusy = status >= 500 || (status === 429 && type === "");
  const isLagging = mayLag && (status === 404 || type === "accountDoesNotExist");
  if (!isBusy && !isLagging) return undefined;
  return waitedMs < ownWaitsMaxMs ? exponentialMs(backoff, tries) : undefined;
}

export function fieldsOf(value: unknown): Fields {
  return isRecord(value) ? value : {};
}

export function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

export function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}
