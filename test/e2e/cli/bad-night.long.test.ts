// After a bad night that ends with a power cut of all hosts, the CLI alone says what happened, and when.

import { afterAll, beforeAll, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { deploys, failedOrder, type Night, slowMinutes, stageBadNight } from "../support/bad-night.ts";
import { busybox, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";

const minuteMs = 60_000;

let hosts: Hosts;
let night: Night;

/** The usage and the requests of a period that includes the power cut are incomplete. */
const skep = async (line: string) =>
  (await hosts.host(3).skep(line.split(" "), { mayFail: /^(site l|service stats)/.test(line) })).stdout.trim();
const rowsOf = async (line: string) => (await skep(`${line} --format json`)).split("\n").map((row) => JSON.parse(row));
const journal = (kind: string) => rowsOf(`system history --since 3h --filter kind=${kind}`);
const isNear = (time: string, date: Date) => Math.abs(Date.parse(time) - date.getTime()) < minuteMs / 2;
const around = (date: Date, minutes: number) =>
  `--since ${new Date(+date - minutes * minuteMs).toISOString()} --until ${new Date(+date + minutes * minuteMs).toISOString()}`;

onRealHosts(...needs(["haproxy", "curl"], "a bad night"), () => {
  beforeAll(
    async () => {
      hosts = await startHosts(3, { images: [busybox] });
      night = await stageBadNight(hosts);
    },
    (slowMinutes + 20) * minuteMs,
  );
  afterAll(() => hosts?.end());

  test("the failed order has its request and its log line, eight deploys later", async () => {
    const failed = await rowsOf("site logs --since 3h --status 500");
    expect(failed).toMatchObject([{ Path: `/cgi-bin/order/${failedOrder}` }]);
    expect(isNear(failed[0].Time, night.orderAt)).toBe(true);
    const errors = async (...flags: readonly string[]) =>
      (await hosts.host(3).skep(["service", "logs", "--raw", "--grep", "ERROR", ...flags, "shop_web"])).stderr;
    expect([await errors(), await errors("--since", "3h")]).toEqual([
      "",
      expect.stringMatching(/^ERROR order 4711 .*\n$/),
    ]);
  });

  test("the site's latency shows when it became slow, and when it recovered", async () => {
    const latencies = async (date: Date) =>
      (await rowsOf(`site ls ${around(date, 2)}`)).flatMap(({ ResponseMs }) => ResponseMs ?? []);
    const beginning = await latencies(night.slowFrom);
    const end = await latencies(night.slowUntil);
    const isSlow = [beginning[0], beginning.at(-1), end[0], end.at(-1)].map((ms) => ms > 1_000);
    expect(isSlow).toEqual([false, true, true, false]);
    const slow = await rowsOf("site logs --since 3h --slow");
    expect(isNear(slow[0].Time, night.slowFrom)).toBe(true);
  });

  test("the worker's memory rises to its limit, where the journal has the kill", async () => {
    const [kill, ...others] = await journal("oom");
    expect([kill.Object.Name, isNear(kill.Time, night.oomAt), others]).toEqual(["shop_worker", true, []]);
    const rows = await rowsOf(`service stats ${around(night.oomAt, 4)} shop_worker`);
    const peaks = rows.flatMap(({ PeakMemoryBytes }) => (PeakMemoryBytes ? PeakMemoryBytes / 2 ** 20 : []));
    expect([peaks[0], Math.max(...peaks), peaks.at(-1)].map((mib = Number.NaN) => Math.floor(mib / 32))).toEqual([
      0, 1, 0,
    ]);
  });

  test("the journal has each deploy, the killed leader and the reboot of all hosts", async () => {
    expect((await journal("deploy")).map(({ Action }) => Action)).toEqual(Array(deploys + 1).fill("converged"));
    const elections = await journal("election");
    expect(elections.find(({ Time }) => isNear(Time, night.killedAt))?.Message).toContain(`instead of ${night.killed}`);
    const outage = elections.findLast(({ Action }) => Action === "leaderless");
    expect([isNear(outage.Time, night.offAt), isNear(outage.LastTime, night.onAt)]).toEqual([true, true]);
    const rebooted = (await journal("node")).filter(({ Action }) => Action === "rebooted");
    expect(rebooted.map(({ Node }) => String(Node)).sort()).toEqual(["h1", "h2", "h3"]);
  });
});
