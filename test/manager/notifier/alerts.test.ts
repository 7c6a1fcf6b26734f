import { expect, test } from "vitest";
import { Alert } from "../../../src/gen/skep/v1/notifications.ts";
import { AlertTimer, afterDelivery, unsent } from "../../../src/manager/notifier/alerts.ts";
import { webhookBody, webhookUrlIn } from "../../../src/model/index.ts";
import { SeededRandom } from "../../simulator/index.ts";
import { freshSeed } from "../../support/seeds.ts";

const alert = (id: string, more: Partial<Alert> = {}) =>
  Alert.fromPartial({ id, severity: "warning", message: id, ...more });

/** The messages of a webhook that works. */
function messagesOf(minutes: number, openAt: (seconds: number) => readonly Alert[]): readonly (readonly Alert[])[] {
  const timer = new AlertTimer();
  const messages: (readonly Alert[])[] = [];
  let alerts: readonly Alert[] = [];
  for (let seconds = 0; seconds < minutes * 60; seconds += 5) {
    alerts = timer.next(alerts, openAt(seconds), seconds * 1000, 0);
    if (unsent(alerts).length > 0) messages.push(unsent(alerts));
    alerts = afterDelivery(alerts);
  }
  return messages;
}

test("a problem that flickers gives one message", () => {
  expect(messagesOf(60, (seconds) => (seconds % 20 < 10 ? [alert("a")] : []))).toHaveLength(1);
});

test("a problem that returns every five minutes gives few messages in a day", () => {
  expect(messagesOf(24 * 60, (seconds) => (seconds % 300 < 120 ? [alert("a")] : []))).toHaveLength(7);
});

test("a warning that becomes a failure gives one more message", () => {
  const messages = messagesOf(20, (seconds) => [alert("a", { severity: seconds % 400 < 200 ? "warning" : "failure" })]);
  expect(messages.map(([first]) => first?.severity)).toEqual(["warning", "failure"]);
});

test("5,000 problems give one message, which a chat accepts and which names the overflow", () => {
  const open = Array.from({ length: 5_000 }, (_, at) => alert(`problem ${at}`));
  const [message = [], ...more] = messagesOf(3, () => open);
  expect(more).toEqual([]);
  expect(message.map(({ id }) => id).slice(199)).toEqual(["problem 199", "more-problems"]);
  const { text, content } = JSON.parse(webhookBody("swarm", message));
  expect(content).toBe(text);
  expect(text.length).toBeLessThan(2_000);
  expect(text).toMatch(/201 new problems[^]*more: see/);
});

test("users' text mentions nobody, hides no link and adds no line", () => {
  const parts = [
    "@channel",
    "@everyone",
    "<!here>",
    "<@U1>",
    "&lt;",
    "[a](http://b)",
    '"',
    "\\",
    "\n",
    "\u2028",
    "\ud800",
    "@",
    "x",
  ];
  const random = new SeededRandom(freshSeed(1));
  for (let round = 0; round < 300; round++) {
    const message = Array.from({ length: 6 }, () => parts[Math.floor(random.next() * parts.length)]).join("");
    const body = JSON.parse(webhookBody("swarm", [alert("a", { message, remedy: message })]));
    expect(body.problems[0].message).toBe(message);
    expect(body.text).not.toMatch(/@\w|[<>\u2028]|\]\(|&lt;/);
    expect(body.text.split("\n")).toHaveLength(2);
  }
});

test.each([
  ["\ufeffhttps://a.test/b\r\n", "https://a.test/b"],
  ['"http://a.test/b?c=d"\n', "http://a.test/b?c=d"],
  ["https://a.test/\nhttps://b.test/", undefined],
  ["file:///etc/passwd", undefined],
  ["a.test/b", undefined],
  ["https://[", undefined],
  ["https://a.test/\0", undefined],
  [`https://a.test/${"x".repeat(5_000)}`, undefined],
])("the URL in a secret is read as people save it (%#)", (text, url) => {
  const utf16 = () => Buffer.from(text.replace(/^\uFEFF?/, "\uFEFF"), "utf16le");
  for (const bytes of [Buffer.from(text), utf16(), utf16().swap16()]) expect(webhookUrlIn(bytes)).toBe(url);
});
