// The two webhooks of a swarm: the secrets that hold their URLs, and the body of a message.

import { decodeValue, millis, plural, truncate } from "../../base/index.ts";
import type { Alert } from "../../gen/skep/v1/notifications.ts";
import type { ClusterSpec } from "../../gen/skep/v1/specs.ts";
import { dnsSecretIn } from "../certificates.ts";

/** `notify` gets the problems. `monitor` gets a request each minute. */
export const webhookKinds = ["notify", "monitor"] as const;
export type WebhookKind = (typeof webhookKinds)[number];

/** The id of the only row of the table `outbox`. */
export const outboxId = "outbox";

/** @limit Notifications: bytes in the URL of a webhook */
const urlBytesMax = 4_096;
/**
 * Discord refuses more than 2,000.
 * @limit Notifications: characters in the text of a message
 */
const textMax = 1_900;
const lineMax = 700;
/**
 * Older ntfy servers refuse more than 32 KiB.
 * @limit Notifications: size of a message; further problems follow in the next
 */
const bodyBytesMax = 30 * 1024;
/** A webhook of Microsoft Teams is recognized by its host or, because those hosts have changed before, by its path. */
const workflowHost = /\.(logic\.azure|api\.powerplatform|powerautomate|flow\.microsoft)\.com$/;
const workflowPath = /\/triggers\/[^/]+\/paths\/invoke\/?$/;

export function webhookSecretOf(spec: ClusterSpec | undefined, kind: WebhookKind): string | undefined {
  return kind === "notify" ? spec?.notifySecret : spec?.monitorSecret;
}

/** The setting that names this secret. Its flag is `--SETTING-secret`. */
export function settingUsing(
  spec: ClusterSpec | undefined,
  secret: string,
): WebhookKind | "acme-eab" | "acme-dns" | undefined {
  if (dnsSecretIn(spec?.acme?.dns?.secret)?.secret === secret) return "acme-dns";
  if (spec?.acme?.eabSecret === secret) return "acme-eab";
  return webhookKinds.find((kind) => webhookSecretOf(spec, kind) === secret);
}

/** Accepts a byte order mark, quotes and line ends around the URL. Undefined: the data is no HTTP URL. */
export function webhookUrlIn(data: Uint8Array): string | undefined {
  if (data.length > urlBytesMax) return undefined;
  const text = decodeValue(data);
  return /^https?:\/\/[^\s\p{Cc}]+$/iu.test(text) ? URL.parse(text)?.href : undefined;
}

/** Builds the JSON for at least one alert, in the form that the URL takes. Slack shows `text`, and Discord `content`. */
export function webhookBody(swarmId: string, alerts: readonly Alert[], url = ""): string {
  const sorted = alerts.toSorted((a, b) => rank(a) - rank(b));
  const problems = sorted.map(({ id, kind, severity, message, since, hasEnded }) => ({
    id,
    state: hasEnded ? "resolved" : "open",
    since: new Date(millis(since)).toISOString(),
    kind,
    severity,
    message,
  }));
  const text = withoutEmphasis(textOf(swarmId, sorted));
  const { hostname = "", pathname = "" } = URL.parse(url) ?? {};
  // Google Chat refuses a field that it does not know.
  if (hostname === "chat.googleapis.com") return JSON.stringify({ text });
  const isWorkflow = workflowHost.test(hostname) || workflowPath.test(pathname);
  const { id, state, since } = problems[0] ?? {};
  return JSON.stringify({
    text,
    id,
    state,
    since,
    swarm: swarmId,
    problems,
    content: text,
    allowed_mentions: { parse: [] },
    ...(isWorkflow && teamsCard(text)),
  });
}

/** Returns the most urgent alerts that fit one message, and at least one. */
export function firstBatch(swarmId: string, alerts: readonly Alert[], url?: string): readonly Alert[] {
  let batch = alerts.toSorted((a, b) => rank(a) - rank(b));
  while (batch.length > 1 && Buffer.byteLength(webhookBody(swarmId, batch, url)) > bodyBytesMax)
    batch = batch.slice(0, Math.floor(batch.length * 0.9));
  return batch;
}

/** Builds an Adaptive Card. Without a card, a workflow of Teams answers 202 and posts nothing. */
function teamsCard(text: string): object {
  // Teams reads no Markdown in a TextRun.
  const body = text.split("\n").map((line) => ({ type: "RichTextBlock", inlines: [{ type: "TextRun", text: line }] }));
  const content = { type: "AdaptiveCard", version: "1.2", body };
  return { type: "message", attachments: [{ contentType: "application/vnd.microsoft.card.adaptive", content }] };
}

/** Failures come first, then warnings, and then resolved problems. */
function rank({ hasEnded, severity }: Alert): number {
  return hasEnded ? 2 : Number(severity !== "failure");
}

function textOf(swarmId: string, alerts: readonly Alert[]): string {
  const ended = alerts.filter(({ hasEnded }) => hasEnded).length;
  const counts = [
    ...(alerts.length > ended ? [plural(alerts.length - ended, "new problem")] : []),
    ...(ended > 0 ? [`${plural(ended, "problem")} resolved`] : []),
  ];
  let text = `Skep swarm ${swarmId.slice(0, 12)}: ${counts.join(", ")}`;
  for (const [at, alert] of alerts.entries()) {
    const line = truncate(asChatText(lineOf(alert)), lineMax);
    if (text.length + line.length >= textMax) return `${text}\n${alerts.length - at} more: see 'skep system status'`;
    text += `\n${line}`;
  }
  return text;
}

function lineOf({ hasEnded, severity, message, remedy }: Alert): string {
  if (hasEnded) return `Resolved: ${message}`;
  return `${severity === "failure" ? "Failure" : "Warning"}: ${message}${remedy && ` Try: ${remedy}`}`;
}

/**
 * Replaces asterisks with a lookalike if there are two or more, because Markdown would take them for emphasis. Escaping
 * them would leave visible backslashes in chats without Markdown.
 */
function withoutEmphasis(text: string): string {
  return text.indexOf("*") === text.lastIndexOf("*") ? text : text.replaceAll("*", "∗");
}

/**
 * Keeps users' text from starting a new line, mentioning somebody or hiding a link. A zero-width space breaks up
 * `@name`, `](url)` and `&amp;`, but not the `@sha256:` of an image.
 */
function asChatText(text: string): string {
  return text
    .replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]+/gu, " ")
    .replaceAll("<", "‹")
    .replaceAll(">", "›")
    .replace(/@(?!sha256:)|\](?=\()|&(?=#?\w+;)/g, "$&\u200b");
}
