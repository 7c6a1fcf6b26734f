// What a user does every day in `skep ui`, in Chromium, each on a new simulated swarm. The browser is nine hours ahead.

import type { Browser } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { commandLineOf } from "../../cli/support/cluster.ts";
import { SimCluster } from "../../simulator/cluster/index.ts";
import { needs } from "../../support/programs.ts";
import { dragAcross, startBrowser } from "../support/browser.ts";
import { type DashboardOptions, openDashboard, phone } from "./simulated.ts";

const create = "service create -d --no-resolve-image --name";
const update = "service update -d --no-resolve-image";
const deploy = "stack deploy --detach=false --resolve-image never -c -";

let browser: Browser;

describe(...needs(["chromium"], "daily work in skep ui"), () => {
  beforeAll(async () => {
    browser = await startBrowser();
  });
  afterAll(() => browser?.close());

  test("a node that stops twice within 15 minutes has two outages, and each is told once", async () => {
    const { page, open, shows, poll } = await start(async ({ cluster }) => {
      cluster.host("w1").load = { cpuShare: 0.3, memoryShare: 0.5 };
      await cluster.do(cluster.host("w1").stopDaemon());
      cluster.host("w1").startDaemon();
      for (const _ of [1, 2]) {
        await cluster.advance(240_000);
        cluster.host("w1").powerOff();
        await cluster.advance(180_000);
        cluster.host("w1").powerOn();
      }
      await cluster.advance(240_000);
    });
    await open("w1");
    const chart = page.getByRole("slider").first();
    const downs = chart.locator(".flag[title*='w1 is down']");
    await poll(() => downs.count()).toBe(2);
    for (const down of await downs.all()) expect((await down.boundingBox())?.width).toBeLessThan(2);
    // The first gap is the time before the swarm.
    expect(await chart.locator(".gap").count()).toBe(3);
    await open("Events");
    await shows("Node w1 joined");
    const told = (await page.innerText("main")).match(/w1 is down|w1 is back(?= after a reboot)|of w1 has ended/g);
    expect(told).toEqual(["w1 is back", "w1 is down", "w1 is back", "w1 is down"]);
  });

  test("a log keeps its lines while the daemon restarts, and continues after a notice", async () => {
    const script = "echo one; echo same; echo same; sleep 600; echo two; sleep 900";
    const { page, open, shows, poll, api, cluster } = await start(({ skep }) =>
      skep([...`${create} web web:1 sh -c`.split(" "), script]),
    );
    const lines = () => page.locator(".log .long").allInnerTexts();
    await open("web", "Log");
    await poll(lines).toEqual(["one", "same", "same"]);
    api.close();
    await shows("Cannot connect");
    expect(await lines()).toEqual(["one", "same", "same"]);
    await shows("No new lines are arriving");
    await api.drive(() => cluster.restartManager(600_000));
    await api.reopen();
    await poll(lines).toEqual(["one", "same", "same", "The log was interrupted here.", "two"]);
    expect(await page.innerText("main")).not.toContain("No new lines");
  });

  test("filters, ranges and periods are in the address, and survive a reload and the Back button", async () => {
    const { page, open, press, shows, poll } = await start(async ({ skep }) => {
      for (const name of ["web", "db"]) await skep(`${create} ${name} app:1`);
    });
    const filter = page.getByRole("searchbox");
    const range = () => page.locator(".ranges [aria-pressed=true]").innerText();
    const period = () => page.getByRole("status").innerText();
    await open("Services");
    await filter.pressSequentially("we");
    expect(page.url()).toMatch(/#\/services\?filter=we$/);
    await open("web");
    await press("Day");
    await shows("mean of 2 min");
    await dragAcross(page, 0.5, 0.9);
    await page.getByRole("checkbox").check();
    await filter.fill("a/b?c&d=#%");
    const selected = await period();
    await press("Zoom in");
    await page.reload();
    await poll(period).toBe(selected);
    expect([await filter.inputValue(), await page.getByRole("checkbox").isChecked()]).toEqual(["a/b?c&d=#%", true]);
    expect(page.url()).toMatch(/range=Day&period=\d+-\d+&.*zoom=\d+-\d+$/);
    for (const earlier of ["Day", "Hour"]) {
      await page.goBack();
      await poll(range).toBe(earlier);
    }
    await page.goBack();
    await poll(() => page.locator("tbody .name").allInnerTexts()).toEqual(["web"]);
    expect(await filter.inputValue()).toBe("we");

    await open("Events");
    await press("Week");
    await page.getByRole("checkbox").check();
    await page.reload();
    expect([await range(), await page.getByRole("checkbox").isChecked()]).toEqual(["Week", true]);
    await open("Services", "web");
    await page.goto(page.url().replace(/(\?.*)?$/, "?range=constructor&zoom=9-1&period=x&filter=%"));
    await shows("mean of 1 min");
    expect([await range(), await page.getByRole("status").count()]).toEqual(["Hour", 0]);
  });

  test("on a phone, a tapped mark gets its label, and its event comes into sight", async () => {
    const { page, open } = await start(async ({ cluster }) => {
      await cluster.advance(600_000);
      cluster.host("w1").powerOff();
      await cluster.advance(40_000);
    }, phone);
    await open("w1");
    const chart = page.getByRole("slider").first();
    await chart.locator(".flag[title*='w1 is down'] .mark").tap();
    const label = chart.getByText("down", { exact: true });
    const event = page.getByText(/09:10:\d\d: Node w1 is down/);
    expect((await label.boundingBox())?.y).toBeLessThan(((await event.boundingBox())?.y ?? 0) - 40);
    for (const shown of [label, event]) {
      const { x = -1, y = -1, width = 0, height = 0 } = (await shown.boundingBox()) ?? {};
      expect([x >= 0, x + width <= 390, y >= 0, y + height <= 800]).toEqual([true, true, true, true]);
    }
  });

  test("a node with many tasks names each service and each task", async () => {
    const { page, poll } = await start(async ({ skep, cluster }) => {
      await skep(`${create} web --replicas 25 --constraint node.hostname==w1 web:1`);
      await skep(`${create} api --replicas 130 --constraint node.hostname==w2 web:1`);
      await skep(`${create} agent --mode global web:1`);
      await cluster.advance(20_000);
    });
    const card = (name: string) => page.locator(".node", { has: page.getByRole("link", { name, exact: true }) });
    await poll(() => card("w1").locator(".honeycomb span").allInnerTexts()).toEqual(["agent", "web"]);
    expect(await card("w2").locator(".honeycomb span").allInnerTexts()).toEqual(["agent", "api"]);
    const names = ["agent.w1", ...Array.from({ length: 25 }, (_, at) => `web.${at + 1}`)];
    expect(await card("w1").locator("title").allTextContents()).toEqual(names.map((name) => `${name} · running`));
  });

  test("a converged release has the time of its result, and all stacks share one request", async () => {
    const file = (start: string) =>
      JSON.stringify({ services: { web: { image: "web:1", labels: { "skep.sim": start } } } });
    const { page, open, shows, poll, api } = await start(async ({ skep }) => {
      for (const name of ["a", "b", "c", "d"]) await skep(`${deploy} ${name}`, file("start=0s"));
      await skep(`${deploy} slow`, file("start=180s"));
    });
    await open("Stacks");
    await poll(() => page.locator(".releases").count()).toBe(5);
    expect(await page.locator(".releases [title]").last().getAttribute("title")).toMatch(/, 09:03:\d\d$/);
    const reads = () => api.requests.filter((url) => /\/releases|\/stacks\/.*\/history/.test(url));
    await poll(() => reads().length).toBeGreaterThan(1);
    expect(new Set(reads())).toEqual(new Set(["/skep/v1/releases?stack=a&stack=b&stack=c&stack=d&stack=slow"]));
    await open("Services", "slow_web");
    await dragAcross(page, 0.5, 1);
    await page.locator(".period .more").click();
    await shows("Release 1 of slow converged");
    expect(await page.innerText(".period")).toMatch(/09:03:\d\d\s+Release 1 of slow converged/);
  });

  test("a wrong replica count and an outdated plan are explained, and a new plan works", async () => {
    const { page, open, press, shows, errors, skep, api } = await start(({ skep }) => skep(`${create} web web:1`));
    const alert = () => page.getByRole("alert").innerText();
    await open("web");
    await press("Scale");
    await page.keyboard.type("many\n");
    expect(await alert()).toBe("Invalid replicas value many: enter a whole number, such as 3");
    await press("Cancel");
    await press("Restart");
    await page.locator("dialog .primary:enabled").waitFor();
    await api.drive(() => skep(`${update} --replicas 2 web`));
    await press("Apply");
    expect(await alert()).toMatch(/^The service has changed since the plan was made, .*: review a new plan$/);
    for (const name of ["Show plan", "Apply"]) await press(name);
    await shows("2/2 tasks · replicated · revision 3");
    expect(errors.splice(0)).toEqual([expect.stringContaining("400"), expect.stringContaining("400")]);
  });

  test("each trouble has one card and one event, and no time is in UTC", async () => {
    const crashes = "--container-label-add skep.sim=exit=1@1s";
    const { page, open, shows } = await start(async ({ skep, cluster }) => {
      await skep(`${create} crash --container-label skep.sim=exit=1@2s web:1`);
      await skep(`${create} stuck --constraint node.labels.disk==ssd web:1`);
      await skep(`${create} held web:1`);
      await skep(`${create} undone --update-failure-action rollback web:1`);
      await cluster.advance(10_000);
      for (const name of ["held", "undone"]) await skep(`${update} ${crashes} ${name}`);
      await cluster.advance(100_000);
    });
    const count = async (text: string | RegExp) => (await page.innerText("main")).split(text).length - 1;
    for (const [name, ...texts] of [
      ["crash", "crash: 0 of 1", "crash.1 failed", "Possible fix"],
      ["stuck", "stuck: 0 of 1", "stuck.1 has been waiting", "Possible fix"],
      ["held", "held: 0 of 1", "paused due to", "Possible fix"],
      ["undone", "olled back"],
    ] as const) {
      await open("Services", name);
      await shows(...texts);
      for (const text of texts) expect([text, await count(text)]).toEqual([text, 1]);
      expect(await page.innerHTML("main")).not.toMatch(/UTC|\b00:0\d:\d\d|title="[^"]*\dZ/);
    }
    await open("Events");
    await shows("An update of undone failed");
    await expect.poll(() => count(/rolled back|paused due to|no suitable node/), { timeout: 40_000 }).toBe(3);
  });
});

interface Swarm {
  readonly cluster: SimCluster;
  readonly skep: (line: string | readonly string[], stdin?: string) => Promise<void>;
}

/** Opens the dashboard after `before` has happened. The swarm begins at 09:00 in the browser's time. */
async function start(before: (swarm: Swarm) => Promise<void>, options: DashboardOptions = {}) {
  const cluster = await SimCluster.start({ hosts: 2, isSilent: true, keepsUsage: true, raftSizes: { tickMs: 1_000 } });
  const run = commandLineOf(cluster);
  const skep: Swarm["skep"] = async (line, stdin = "") => {
    const { exit, err } = await run(line, { stdin });
    if (exit !== 0) throw new Error(err);
  };
  await before({ cluster, skep });
  await cluster.advance(5_000);
  return { cluster, skep, ...(await openDashboard(browser, cluster, { timezoneId: "Asia/Tokyo", ...options })) };
}
