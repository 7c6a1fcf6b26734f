// What the server of `skep ui` reads about a bad night, for each role.

import { beforeAll, expect, test } from "vitest";
import { eventOf } from "../../../src/cli/board/journal-events.ts";
import { Client } from "../../../src/cli/client.ts";
import type { HttpTransport } from "../../../src/cli/index.ts";
import { failedRequests, journalOf, parsePeriod, releasesOf, timelineOf } from "../../../src/cli/ui/history.ts";
import type { Period } from "../../../src/cli/ui/messages.ts";
import { gapsOf, requestFigures, summaryOf } from "../../../src/cli/ui/web/figures.ts";
import { eventsIn, frameOf } from "../../../src/cli/ui/web/marks.ts";
import type { PastSiteHistory } from "../../../src/docker/index.ts";
import { findService } from "../../../src/manager/control/index.ts";
import { transportOf } from "../support/cluster.ts";
import { answer, fakeIo } from "../support/io.ts";
import { badNight, type Night, transportAs } from "./bad-night.ts";

let night: Night;
let all: Period;
let leak: Period;
let web: { readonly ID: string; readonly Name: string };

const clientOf = (transport: HttpTransport) =>
  new Client({ host: "unix:///test", address: { kind: "unix", path: "/test" } }, fakeIo({ transport }));
const admin = () => clientOf(transportOf(night.cluster, false));

beforeAll(async () => {
  night = await badNight(0.015);
  const until = Math.ceil(night.cluster.clock.now() / 1000);
  all = { since: until - 3_600, until };
  leak = { since: Math.floor(night.leakAt), until: Math.ceil(night.fixAt) };
  web = { ID: findService(night.cluster.store, "shop_web").id, Name: "shop_web" };
});

test("a site's charts have the slow time, the gap, and marks for the releases, the kills and the outage", async () => {
  const path = `services/${web.ID}/requests`;
  const timeline = await night.cluster.do(timelineOf<PastSiteHistory>(admin(), path, all, { stack: ["shop"] }));
  const { axis, times, marks } = frameOf(timeline);
  expect(marks.map(({ label }) => label)).toEqual(expect.arrayContaining(["release 2", "OOM kill", "no leader"]));
  const latency = requestFigures(timeline.history).at(-1);
  const peak = (period: Period) => latency?.lines.map((line) => summaryOf(line, times, period)?.peak)[0];
  expect(peak({ since: 0, until: leak.since - 60 })).toBeLessThan(100);
  expect(peak(leak)).toBeGreaterThan(700);
  const outage = marks.find(({ label }) => label === "no leader");
  const gap = latency && gapsOf(latency, times, axis.step, axis).at(-1);
  expect(Math.abs((gap?.since ?? 0) - (outage?.since ?? 0))).toBeLessThan(90);
  expect(Math.abs((gap?.until ?? 0) - (outage?.until ?? 0))).toBeLessThan(90);
});

test("a period has its own entries and failed requests, and an entry that the board has appears once", async () => {
  const { cluster } = night;
  const { Entries } = (await cluster.do(journalOf(admin(), all))) ?? expect.unreachable();
  const events = eventsIn(leak, Entries, []);
  expect(events.some(({ entry }) => entry?.Kind === "oom")).toBe(true);
  expect(events.some(({ entry }) => entry?.Release === 1 || entry?.Kind === "election")).toBe(false);
  expect(eventsIn(leak, Entries, events.slice(0, 1))).toEqual(events);
  const { groups, notes } = await cluster.do(failedRequests(admin(), leak, web));
  expect(groups[0]).toMatchObject({ Status: 500, Method: "POST", Path: "/api/orders" });
  // Any node may have retained requests, and the simulated manager has no worker.
  const gap = "The access log of node m1 is unavailable: the node is not connected";
  expect([groups.at(-1)?.Status, notes]).toEqual([200, [gap]]);
  expect((await cluster.do(failedRequests(admin(), { ...all, until: leak.since }, web))).groups).toEqual([]);
});

test("an entry that has changed since the page read it appears once, as the board has it", async () => {
  const { Entries } = await night.cluster.do(journalOf(admin(), all));
  const release = Entries.find(({ Release }) => Release === 3) ?? expect.unreachable();
  const before = Entries.map((each) => (each === release ? { ...each, ID: "shop/3", Action: "deploying" } : each));
  const events = eventsIn(all, before, Entries.map(eventOf).reverse());
  expect(events.filter(({ entry }) => entry?.Release === 3).map(({ entry }) => entry?.Action)).toEqual(["converged"]);
});

test("a release has the time of its result, and a leader without the list is asked for each stack", async () => {
  const { cluster } = night;
  const [shop, ...others] = await cluster.do(releasesOf(admin(), ["shop", "none"]));
  const { CreatedAt = "", EndedAt = "" } = shop?.Releases[0] ?? {};
  expect([shop?.Name, others, Date.parse(EndedAt) - Date.parse(CreatedAt) > 5_000]).toEqual(["shop", [], true]);
  expect(Math.abs(Date.parse(EndedAt) - 1000 * night.fixAt)).toBeLessThan(1_000);
  expect(await cluster.do(releasesOf(admin(), ["none"]))).toEqual([]);
  expect(await cluster.do(releasesOf(admin(), []))).toEqual([shop]);
  const api = transportOf(cluster, false);
  const older = clientOf(async (address, request) =>
    request.path.startsWith("/skep/v1/releases") ? answer(404, { message: "page not found" }) : api(address, request),
  );
  const [found] = await cluster.do(releasesOf(older, ["shop"]));
  expect([found?.Name, found?.Releases.map((each) => each.Number)]).toEqual(["shop", [3, 2, 1]]);
});

test("a viewer reads no request, and a deployer only those of its stacks", async () => {
  const { cluster } = night;
  const as = async (name: string, flags: string) => clientOf(await transportAs(cluster, name, flags));
  const viewer = await as("guest", "--role viewer");
  const other = await as("blog", "--role deployer --stack blog");
  for (const [client, service] of [
    [viewer, web],
    [viewer, undefined],
  ] as const)
    await expect(cluster.do(failedRequests(client, leak, service))).rejects.toMatchObject({ status: 403 });
  await expect(cluster.do(failedRequests(other, leak, web))).rejects.toMatchObject({ status: 404 });
  expect((await cluster.do(failedRequests(other, leak))).groups).toEqual([]);
  expect((await cluster.do(failedRequests(await as("ci", "--role deployer --stack shop"), leak))).groups).not.toEqual(
    [],
  );
  const seen = JSON.stringify(await cluster.do(timelineOf(viewer, `services/${web.ID}/requests`, all, {})));
  expect(seen).toContain('"oom"');
  expect(seen).not.toMatch(/orders|203\.0\.113/);
});

test.each(["", "since=1", "since=2&until=2", "since=-1&until=2", "since=1&until=1e9", "since=1&until=999999999999"])(
  "the period '%s' is refused",
  (query) => expect(() => parsePeriod(new URLSearchParams(query))).toThrow("since and until must be"),
);
