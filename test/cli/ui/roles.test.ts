// The board's server and its feed act with the role of their user.

import { expect, test } from "vitest";
import { wallTime } from "../../../src/base/index.ts";
import { payloadDetails, payloadRows } from "../../../src/cli/ui/objects.ts";
import { identityText, isAdmin, manages, readsLogs } from "../../../src/cli/ui/rights.ts";
import type { Identity } from "../../../src/docker/index.ts";
import { AccessRole, Credential } from "../../../src/gen/skep/v1/access.ts";
import { serviceBody } from "../../api/fixture.ts";
import { boardFixture } from "../board/support.ts";

const identity = (Role: string, ...Stacks: string[]): Identity => ({
  Name: "ci",
  Kind: "credential",
  Role,
  Stacks,
  Grants: [],
});

test.each([
  ["a daemon without roles", undefined, [true, true, true]],
  ["an admin", identity("admin"), [true, true, true]],
  ["a deployer of all stacks", identity("deployer"), [false, true, true]],
  ["a deployer of shop", identity("deployer", "shop"), [false, true, false]],
  ["a viewer", identity("viewer"), [false, false, false]],
  ["a role of a newer release", identity("auditor"), [false, false, false]],
])("the controls for nodes, for shop and for services outside of stacks follow from %s", (_, user, offered) => {
  expect([isAdmin(user), manages(user, "shop"), manages(user, "")]).toEqual(offered);
});

test("a viewer is offered the logs of its stacks only with the grant", () => {
  const client = { ...identity("viewer", "shop"), Grants: ["logs"] };
  const offered = [readsLogs(client, "shop"), readsLogs(client, "blog"), readsLogs(identity("viewer", "shop"), "shop")];
  expect([...offered, manages(client, "shop")]).toEqual([true, false, false, false]);
});

test("the header names the user, the role and the stacks", () => {
  expect(identityText(identity("deployer", "shop", "blog"))).toBe("ci · deployer of shop, blog");
  expect(identityText({ ...identity("admin"), Name: "" })).toBe("admin");
});

async function withViewer() {
  const fixture = await boardFixture();
  const row = { id: "c1", name: "guest", rights: { role: AccessRole.VIEWER }, expiresAt: wallTime(4e12) };
  await fixture.writer.update((tx) => tx.put("credential", Credential.fromPartial(row)));
  const create = (kind: string, Name: string, data: string | Uint8Array) =>
    fixture.client.post<{ ID: string }>(`/${kind}s/create`, {
      body: { Name, Data: Buffer.from(data).toString("base64") },
    });
  const becomeViewer = (): void => {
    fixture.link.caller = { kind: "remote", address: "10.0.0.9", credentialId: "c1" };
  };
  return { ...fixture, create, becomeViewer };
}

test("a list names the services that use a secret, and has no content", async () => {
  const { client, create } = await withViewer();
  const { ID } = await create("secret", "db.key", "hunter2");
  await create("secret", "unused", "x");
  const Secrets = [{ SecretID: ID, SecretName: "db.key", File: { Name: "key", UID: "0", GID: "0", Mode: 256 } }];
  const body = serviceBody("web", { TaskTemplate: { ContainerSpec: { Image: "web", Secrets } } });
  const web = await client.post<{ ID: string }>("/services/create", { body });
  const rows = await payloadRows(client, "secret");
  expect(Object.fromEntries(rows.map(({ name, serviceIds }) => [name, serviceIds]))).toEqual({
    "db.key": [web.ID],
    unused: [],
  });
  const details = await payloadDetails(client, "secret", "db.key");
  expect(details).toMatchObject({ versions: [{ Services: ["web"] }], note: expect.stringContaining("No role") });
  expect(details.text).toBeUndefined();
});

test("a config shows its text, or says why it does not", async () => {
  const { client, create, becomeViewer } = await withViewer();
  await create("config", "text", "port = 80\r\n");
  await create("config", "binary", Uint8Array.of(0xff, 0xfe));
  await create("config", "long", "x".repeat(100_000));
  const content = async (name: string) => {
    const { text, note } = await payloadDetails(client, "config", name);
    return [text?.slice(0, 20), note];
  };
  expect(await content("text")).toEqual(["port = 80\n", undefined]);
  expect(await content("binary")).toEqual([undefined, "The content is not text. It has 2 bytes."]);
  expect(await content("long")).toEqual(["x".repeat(20), expect.stringContaining("is truncated")]);
  becomeViewer();
  expect(await content("text")).toEqual([undefined, "Your role cannot read the content of this config."]);
});

test("after a revocation the board says why it is stale, and asks seldom", async () => {
  const { clock, link, writer, openFeed, becomeViewer } = await withViewer();
  becomeViewer();
  const feed = await openFeed();
  await writer.update((tx) => tx.delete("credential", "c1"));
  link.isSilent = true;
  await clock.advance(10_000);
  expect(feed.board.stale).toContain("revoked");
  const before = link.requests;
  await clock.advance(60_000);
  expect(link.requests - before).toBeLessThanOrEqual(4);
});
