// The day, week and month of `skep ui`, in Chromium, on a simulated shop that is five weeks old.
// The shop is open for a few minutes on each of its days, so that the weeks between cost no time. The last test removes it.

import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { findService } from "../../../src/manager/control/index.ts";
import { commandLineOf } from "../../cli/support/cluster.ts";
import { SimCluster } from "../../simulator/cluster/index.ts";
import { needs } from "../../support/programs.ts";
import { dragAcross, startBrowser } from "../support/browser.ts";
import { openDashboard, phone } from "./simulated.ts";

const hourMs = 3_600_000;
const openMs = 300_000;

/** Each day has a release. An earlier day has higher figures, so the peak of a range tells how far back it reaches. */
const days = [
  { hoursAgo: 35 * 24, load: 9 },
  { hoursAgo: 20 * 24, load: 7 },
  { hoursAgo: 4 * 24, load: 5 },
  { hoursAgo: 12, load: 3 },
  { hoursAgo: 0, load: 1 },
];

const views = [
  { range: "Hour", step: "1 min", load: 1, mean: 1, releases: [5] },
  { range: "Day", step: "2 min", load: 3, mean: 2, releases: [4, 5] },
  { range: "Week", step: "15 min", load: 5, mean: 3, releases: [3, 4, 5] },
  { range: "Month", step: "1 h", load: 7, mean: 4, releases: [2, 3, 4, 5] },
];

let cluster: SimCluster;
let browser: Browser;

describe(...needs(["chromium"], "a month in skep ui"), () => {
  beforeAll(async () => {
    cluster = await fiveWeeks();
    browser = await startBrowser();
  });
  afterAll(() => browser?.close());

  test.each([
    ["a desktop", {}],
    ["a phone", phone],
  ])("on %s, each range of a site has its own figures, gaps and releases", async (_, options) => {
    const { page, open, press, shows, poll } = await openDashboard(browser, cluster, options);
    await open("shop.example.com");
    for (const { range, step, load, mean, releases } of views) {
      await press(range);
      await shows(`mean of ${step}`);
      const [requests, errors, latency] = await captions(page);
      expect([requests?.peak, errors?.peak, latency?.peak], range).toEqual([10 * load, load, 100 * load]);
      expect(requests?.mean, range).toBeCloseTo(10 * mean, -1.2);
      const chart = page.getByRole("slider").first();
      expect(await chart.locator(".gap").count(), range).toBe(releases.length);
      expect(await chart.locator(".flag").count(), range).toBeGreaterThanOrEqual(releases.length - 1);
      await poll(() => drawnCharts(page)).toEqual([true, true, true]);
      await dragAcross(page, 0, 1);
      await page.locator(".period .dated").waitFor();
      for (const more of await page.locator(".period section:first-child .more").all()) await more.click();
      await poll(async () => releasesIn(await page.innerText(".period"))).toEqual(releases);
      expect(await page.evaluate("document.documentElement.scrollWidth <= innerWidth")).toBe(true);
      await press("Clear");
    }
  });

  test("so have a service, a node and the events", async () => {
    const { page, open, press, shows, poll } = await openDashboard(browser, cluster);
    for (const [links, chart, unit] of [
      [["Services", "shop_web"], 1, 100],
      [["Cluster", "w1"], 0, 10],
    ] as const) {
      await open(...links);
      for (const { range, step, load } of views) {
        await press(range);
        await shows(`mean of ${step}`);
        expect((await captions(page))[chart]?.peak, `${links[1]} ${range}`).toBe(unit * load);
      }
    }
    await open("Events");
    await page.getByRole("searchbox").fill("converged");
    for (const { range, releases } of views) {
      await press(range);
      await poll(async () => releasesIn(await page.innerText("main")).reverse()).toEqual(releases);
    }
  });

  test("a period lists its own failed and slow requests, and names the nodes that it lacks", async () => {
    const { page, open, press, shows, poll } = await openDashboard(browser, cluster);
    const listed = async () =>
      (await page.locator(".failures li").allInnerTexts()).map((text) =>
        text
          .replace(/\n+\w+ \d+, [^·]*/, " ")
          .split(/\s+/)
          .join(" "),
      );
    await open("shop.example.com");
    await press("Week");
    await shows("mean of 15 min");
    await dragAcross(page, 0.35, 0.5);
    await poll(listed).toEqual([
      "500 POST shop.example.com/orders/5 · up to 40 ms 5×",
      "– GET shop.example.com/cart/5 · no response · 30 ms 1×",
      "200 GET shop.example.com/search/5 · 2.5 s 1×",
    ]);
    await shows("7 to this site");
    await dragAcross(page, 0.6, 0.8);
    await poll(listed).toEqual([]);
    await shows("0 to this site", "None was found.", "The access log of node m1 is unavailable");
  });

  test("a range names its gaps, and says when it begins before the swarm", async () => {
    const { page, open, press, shows } = await openDashboard(browser, cluster, { timezoneId: "Asia/Tokyo" });
    await open("shop.example.com");
    await press("Week");
    await shows("mean of 15 min", "The history has no usage from Feb 1, 2026, 09:");
    expect(await page.innerText("main")).not.toContain("The history begins");
    const until = Date.parse("2026-01-02T00:00:00Z") / 1000;
    await page.goto(`${page.url()}&zoom=${until - 2 * 86_400}-${until}`);
    await shows("The history begins at Jan 1, 2026, 09:00:00, when the swarm was created.");
  });

  test("a removed stack keeps its charts, and so does a removed node", async () => {
    const { page, open, press, shows, api } = await openDashboard(browser, cluster);
    const skep = commandLineOf(cluster);
    await open("Services");
    await shows("shop_web");
    for (const line of ["stack rm shop", "node rm --force w1"])
      expect((await api.drive(() => skep(line))).exit).toBe(0);
    for (const [section, type, name, chart, peak] of [
      ["Services", "services", "shop_web", 1, 700],
      ["Sites", "sites", "shop_web", 0, 70],
      ["Cluster", "nodes", "w1", 0, 70],
    ] as const) {
      await open(section);
      await shows(`Removed ${type}`);
      await page.locator("a[href*=removed]", { hasText: name }).click();
      await press("Month");
      await shows("mean of 1 h", "Removed");
      expect([await page.innerText("h1"), (await captions(page))[chart]?.peak]).toEqual([name, peak]);
    }
  });
});

function releasesIn(text: string): number[] {
  return Array.from(text.matchAll(/Release (\d) of shop/g), ([, number]) => Number(number));
}

/** The figures of each chart's first line, without their units. */
async function captions(page: Page) {
  return (await page.locator(".chart figcaption").allInnerTexts()).map((text) => {
    const [, mean, peak] = /mean\s+([\d.]+).*?peak ([\d.]+)/s.exec(text) ?? [];
    return { mean: Number(mean), peak: Number(peak) };
  });
}

/** Whether each canvas has a pixel in a strong colour. Its axes are grey. */
function drawnCharts(page: Page): Promise<boolean[]> {
  return page.evaluate(`[...document.querySelectorAll("canvas")].map((canvas) => {
    const context = new OffscreenCanvas(canvas.width, canvas.height).getContext("2d");
    context.drawImage(canvas, 0, 0);
    const { data } = context.getImageData(0, 0, canvas.width, canvas.height);
    return data.some((red, at) => at % 4 === 0 && data[at + 3] > 200 && Math.abs(red - data[at + 2]) > 60);
  })`);
}

async function fiveWeeks(): Promise<SimCluster> {
  const cluster = await SimCluster.start({ hosts: 1, isSilent: true, keepsUsage: true, raftSizes: { tickMs: 1_000 } });
  const { clock } = cluster;
  const host = cluster.host("w1");
  const skep = commandLineOf(cluster);
  const lastMs = clock.now() + (days[0]?.hoursAgo ?? 0) * hourMs;
  host.sockets = { tcp: "   0: 00000000:0050 00000000:0000 0A \n", udp: "" };
  for (const { hoursAgo, load } of days) {
    await cluster.do(host.stopDaemon());
    cluster.manager.crash();
    await clock.advance(Math.max(0, lastMs - hoursAgo * hourMs - clock.now()));
    host.load = { cpuShare: load / 10, memoryShare: 0.5 };
    host.engine.stats = async () => ({
      readMs: clock.monotonic(),
      memoryBytes: 100 * load * 2 ** 20,
      cpuNanos: 0,
      rxBytes: 0,
      txBytes: 0,
    });
    host.proxy.takeRequests = async () => [];
    await cluster.startManager();
    host.startDaemon();
    await cluster.advance(10_000);
    const web = { image: `shop:${load}`, deploy: { labels: { "skep.http": "http://shop.example.com:80" } } };
    const stdin = JSON.stringify({ services: { web } });
    const { exit, err } = await skep("stack deploy --detach=false --resolve-image never -c - shop", { stdin });
    if (exit !== 0) throw new Error(err);
    serve(cluster, load);
    await clock.advance(openMs);
  }
  return cluster;
}

/** From now on the proxy counts 10 requests and one error a second for each unit of `load`. It logs a few at once. */
function serve({ clock, store, hosts: [host] }: SimCluster, load: number): void {
  const { proxy } = host ?? expect.unreachable();
  const serviceId = findService(store, "shop_web").id;
  let takenMs = clock.now();
  proxy.takeRequests = async () => {
    const errors = Math.round((load * (clock.now() - takenMs)) / 1000);
    const requests = 10 * errors;
    takenMs = clock.now();
    return [
      { serviceId, isCanary: false, requests, errors, times: { count: requests, totalMs: requests * 100 * load } },
    ];
  };
  const log = (status: number, method: string, path: string, tookMs: number): void => {
    const texts = [method, `${path}/${load}`, "Firefox"].map((text) => Buffer.from(text).toString("base64")).join(" ");
    const site = "shop.example.com";
    const times = `${Math.round(clock.now()) - tookMs} ${tookMs}`;
    proxy.accessLog.add([`${serviceId} ${site} ${times} ${site} 203.0.113.7 ${status} 512 ${texts}`]);
  };
  for (let at = 0; at < load; at++) log(500, "POST", "/orders", 10 * at);
  log(0, "GET", "/cart", 30);
  log(200, "GET", "/search", 2_500);
  log(200, "GET", "/fast", 5);
}
