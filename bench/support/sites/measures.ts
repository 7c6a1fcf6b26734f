// The parts of the benchmark of sites.

import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually, type Host } from "../../../test/e2e/support/index.js";
import { median } from "../cluster.js";
import type { Figure } from "../network/figure.js";
import { loggingPorts, ports, type Setting, siteName } from "./setting.js";

export interface Sizes {
  readonly rounds: number;
  readonly seconds: number;
  readonly sites: number;
  readonly steadySeconds: number;
}

/** Each proxy can take this load, so their delays can be compared. */
const offeredRate = 1_000;
const steadyRate = 2_000;
const caddySteadySeconds = 30;
/** The client leaves out the requests that were due during a long stall. */
const rateShareMin = 0.99;

/** The answer of paced.lua. */
interface Delays {
  readonly answered: number;
  readonly failed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export async function compare(setting: Setting, { rounds, seconds }: Sizes): Promise<readonly Figure[]> {
  const sides = Object.entries({ ...ports, ...loggingPorts }).map(([name, port]) => ({
    name,
    port,
    rates: [] as number[],
    delays: [] as Delays[],
  }));
  for (let round = 0; round < rounds; round++) {
    for (const { name, port, rates, delays } of sides) {
      if (port === ports.Skep)
        await setting.host.skep(["service", "update", "--label-add", `skep.http.log=${name !== "Skep"}`, "app"]);
      rates.push(await highestRate(setting, port, seconds));
      delays.push(await delaysOf(setting, port, seconds));
    }
  }
  const figures = (what: string, unit: string, of: (side: (typeof sides)[number]) => readonly number[]) =>
    sides.map((side) => ({ what: `${side.name}: ${what}`, value: median(of(side)), unit }));
  const load = `at ${offeredRate} requests/s`;
  const rates = figures("64 clients", "requests/s", (side) => side.rates);
  const p50s = figures(`median ${load}`, "ms", ({ delays }) => delays.map(({ p50Ms }) => p50Ms));
  const p99s = figures(`99th percentile ${load}`, "ms", ({ delays }) => delays.map(({ p99Ms }) => p99Ms));
  const competitors = (all: readonly Figure[], kind = "") =>
    all
      .filter(({ what }) => new RegExp(`^(Traefik|Caddy)${kind}:`).test(what))
      .map(({ value }) => Number(value.toFixed(2)));
  return [
    ...rates.map((each) => {
      const kind = /^Skep(.*):/.exec(each.what)?.[1];
      return kind === undefined ? each : { ...each, atLeast: Math.max(...competitors(rates, kind)) };
    }),
    ...p50s,
    ...p99s.map((each, at) => (at === 0 ? { ...each, atMost: Math.min(...competitors(p99s)) } : each)),
  ];
}

function wrk(port: number, seconds: number): readonly string[] {
  return ["wrk", "-t1", "-c64", `-d${seconds}s`, `https://${siteName}:${port}/`];
}

async function highestRate({ visitor }: Setting, port: number, seconds: number): Promise<number> {
  const { stdout } = await visitor.machine.run(wrk(port, seconds));
  if (/Non-2xx|(connect|read|write) [1-9]/.test(stdout)) throw new Error(`port ${port}: ${stdout}`);
  return Number(/Requests\/sec: +([\d.]+)/.exec(stdout)?.[1]);
}

/** A client in Node cannot measure this: in its first seconds it is slower than any of the proxies. */
async function delaysOf({ visitor }: Setting, port: number, seconds: number): Promise<Delays> {
  const script = ["-s", resolve("bench/support/sites/paced.lua"), "--", String(offeredRate)];
  const { stdout } = await visitor.machine.run([...wrk(port, seconds + 1), ...script]);
  const delays = JSON.parse(stdout.slice(stdout.indexOf("{"))) as Delays;
  if (delays.failed > 0 || delays.answered < offeredRate * seconds * 0.9) throw new Error(`port ${port}: ${stdout}`);
  return delays;
}

export async function steady({ host, visitor }: Setting, { steadySeconds }: Sizes): Promise<readonly Figure[]> {
  const figures: Figure[] = [];
  for (const name of ["Skep", "Caddy"] as const) {
    const isOurs = name === "Skep";
    const seconds = isOurs ? steadySeconds : Math.min(steadySeconds, caddySteadySeconds);
    const posts = { port: ports[name], rate: steadyRate, seconds, protocols: "http1" } as const;
    const { report } = await visitor.startPosts(host, siteName, posts);
    let tracked = 0;
    for (let isOver = false; !isOver; tracked = Math.max(tracked, await trackedMax(host))) {
      isOver = (await Promise.race([report, sleep(5_000)])) !== undefined;
    }
    const { perSecond, failed, p99Ms } = await report;
    const bar = (target: Partial<Figure>) => (isOurs ? target : {});
    figures.push(
      {
        what: `${name}: ${seconds} s`,
        value: perSecond,
        unit: "requests/s",
        ...bar({ atLeast: steadyRate * rateShareMin }),
      },
      { what: `${name}: failed`, value: failed, unit: "requests", ...bar({ atMost: 0 }) },
      { what: `${name}: 99th percentile`, value: p99Ms, unit: "ms" },
      { what: `${name}: tracked in one namespace`, value: tracked, unit: "connections", ...bar({ atMost: 29_999 }) },
    );
  }
  return figures;
}

/** Looks at the host, its balancer and its containers. */
async function trackedMax(host: Host): Promise<number> {
  const count = "cat /proc/sys/net/netfilter/nf_conntrack_count";
  const script = `for each in /run/netns/* $(lsns -n -t net -o PATH); do nsenter --net=$each ${count} || :; done`;
  return Math.max(...(await host.exec(["sh", "-c", script])).stdout.trim().split("\n").map(Number));
}

/** Each site has a service without tasks, and a certificate in a secret of its own. */
export async function change({ host, visitor, bundle }: Setting, { rounds, sites }: Sizes): Promise<readonly Figure[]> {
  const Data = Buffer.from(bundle).toString("base64");
  const create = async (Name: string): Promise<void> => {
    await host.daemon.http.ok("POST", "/secrets/create", { body: { Name, Data } });
    const Labels = { "skep.http": `${Name}.sites.test:80`, "skep.http.certificate": Name };
    const spec = { TaskTemplate: { ContainerSpec: { Image: "nginx" } }, Mode: { Replicated: { Replicas: 0 } } };
    await host.daemon.http.ok("POST", "/services/create", { body: { Name, Labels, ...spec } });
  };
  const names = Array.from({ length: sites }, (_, at) => `s${at}`);
  while (names.length > 0) await Promise.all(names.splice(0, 20).map(create));
  const times: number[] = [];
  // The first round also waits for the sites above.
  for (let round = 0; round <= rounds; round++) {
    const name = `r${round}.sites.test`;
    const beganMs = performance.now();
    await host.skep(["service", "update", "-d", "--label-add", `skep.http.redirect=${name}`, "app"]);
    await eventually(() => visitor.get(host, `https://${name}/`), { what: name, withinMs: 300_000, everyMs: 100 });
    if (round > 0) times.push((performance.now() - beganMs) / 1_000);
  }
  const served = Number((await host.exec(["sh", "-c", "sort -u /run/skep-proxy-*/*/routes.map | wc -l"])).stdout);
  return [
    { what: "routes that the proxy has", value: served, unit: "routes", atLeast: sites },
    { what: `a change among ${sites} sites`, value: median(times), unit: "s", atMost: 5 },
  ];
}
