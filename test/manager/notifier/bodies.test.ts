// The form of a message for each chat service. No request is sent.

import { expect, test } from "vitest";
import { Alert } from "../../../src/gen/skep/v1/notifications.ts";
import { webhookBody, webhookUrlIn } from "../../../src/model/index.ts";

const alerts = [Alert.fromPartial({ id: "a", severity: "failure", message: "shop_db_1 is down." })];
const bodyFor = (url: string) => JSON.parse(webhookBody("swarm", alerts, url));
const plain = bodyFor("https://chat.test/hook");

test.each([
  "https://prod-1.westeurope.logic.azure.com:443/workflows/1?sig=x",
  "https://default1.a.environment.api.powerplatform.com/powerautomate/automations/direct/workflows/1",
  "https://another-cloud.test/workflows/1/triggers/manual/paths/invoke?sig=x",
])("the workflow at %s gets a card, and still gets all fields", (url) => {
  const body = ["Skep swarm swarm: 1 new problem", "Failure: shop_db_1 is down."].map((text) => ({
    inlines: [{ text }],
  }));
  const card = { contentType: "application/vnd.microsoft.card.adaptive", content: { type: "AdaptiveCard", body } };
  expect(bodyFor(url)).toMatchObject({ ...plain, type: "message", attachments: [card] });
});

test("Google Chat gets only the text", () => {
  expect(bodyFor("https://chat.googleapis.com/v1/spaces/A/messages?key=k")).toEqual({ text: plain.text });
});

test.each(["https://chat.googleapis.com.test/", "https://chat.test/?a.logic.azure.com"])(
  "%s gets the plain form",
  (url) => {
    expect(bodyFor(url)).toEqual(plain);
    expect(plain).not.toHaveProperty("attachments");
  },
);

test("no two asterisks of a text can enclose italics, and the problems keep theirs", () => {
  const bodyOf = (...messages: string[]) =>
    JSON.parse(
      webhookBody(
        "swarm",
        messages.map((message) => Alert.fromPartial({ message })),
      ),
    );
  expect(bodyOf("POST /checkout/*").content).toContain("POST /checkout/*");
  const { content, problems } = bodyOf("POST /checkout/*, GET /cart/*", "GET /a/*");
  expect(content).toContain("POST /checkout/∗, GET /cart/∗\nWarning: GET /a/∗");
  expect(problems[1].message).toBe("GET /a/*");
});

test("the template in a URL of ntfy stays as it is", () => {
  const url = "https://ntfy.test/topic?tpl=1&m={{.text}}";
  expect(webhookUrlIn(Buffer.from(url))).toBe(url);
});
