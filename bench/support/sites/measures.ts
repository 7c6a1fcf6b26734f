// The parts of the benchmark of sites.

import { setTimeout as sleep } from "node:timers/promises";
import { eventually, type Host } from "../../../test/e2e/support/index.ts";
import { median } from "../cluster.ts";
import type { Figure } from "../network/figure.ts";
import { atFixedRate, atFullLoad, duringReloads, fixedRate, reloads, rotated, throughput } from "./load.ts";
import { ports, type Setting, type Side, siteName } from "./setting.ts";

export interface Sizes {
  readonly rounds: number;
  readonly seconds: number;
  readonly sites: number;
  readonly steadySeconds: number;
}

const steadyRate = 2_000;
const caddySteadySeconds = 30;
/** The client leaves out the requests that were due during a long stall. */
const rateShareMin = 0.99;

/** `atLeast`: the aim, as a ratio to the faster peer. POSTs do not reuse connections, so that none fails at a reload. */
const rateRows = [
  { row: "HTTP/2 GET", method: "GET", kind: "app", atLeast: 1.3 },
  { row: "HTTP/2 GET behind an allowlist", method: "GET", kind: "allowlist", atLeast: 1.3 },
  { row: "HTTP/1.1 GET", method: "GET", isHttp1: true, kind: "app", atLeast: 1 },
  { row: "HTTP/2 GET with compression", method: "GET", kind: "gzip", atLeast: 1 },
  { row: "HTTP/2 POST", method: "POST", kind: "app", atLeast: 1 },
] as const;

const titleOf = ({ name, build }: Side): string => (build ? `${name} (${build.version})` : name);

export async function rates({ sides, visitor }: Setting, { rounds, seconds }: Sizes): Promise<readonly Figure[]> {
  const rows = rateRows.map((row) => {
    const proxies = sides.filter(({ kind }) => kind === row.kind || (kind === "floor" && row.method === "POST"));
    return { ...row, results: proxies.map((side) => ({ side, perSecond: [] as number[], cpu: [] as number[] })) };
  });
  // Node compiles each task's code during its first requests.
  for (const side of new Set(rows.flatMap(({ results }) => results.map((each) => each.side))))
    await throughput(visitor, side, { method: "GET" }, 1);
  for (let round = 0; round < rounds; round++) {
    for (const row of rows)
      for (const { side, perSecond, cpu } of rotated(row.results, round)) {
        const { rate, cpuMicroseconds } = await throughput(visitor, side, row, seconds);
        perSecond.push(rate);
        cpu.push(cpuMicroseconds);
      }
    console.error(`rates: round ${round + 1} of ${rounds} is done`);
  }
  return rows.flatMap(({ row, atLeast, results }) => {
    const fasterPeer = Math.max(...results.flatMap(({ side, perSecond }) => (side.build ? [] : median(perSecond))));
    return results.map(({ side, perSecond, cpu }) => ({
      what: `${row}: ${titleOf(side)}`,
      value: median(perSecond),
      rounds: perSecond,
      unit: `requests/s, ${(median(perSecond) / fasterPeer).toFixed(2)} times the faster peer, ${median(cpu).toFixed(0)} µs of CPU`,
      ...(side.name === "Skep" && { atLeast: Math.round(atLeast * fasterPeer) }),
    }));
  });
}

/** Counts the POSTs that fail while nginx reloads, with the first HAProxy. */
export async function reload({ sides, visitor }: Setting, { rounds }: Sizes): Promise<readonly Figure[]> {
  const results = sides.flatMap((side) =>
    side.kind === "nginx" ? { side, failed: [] as number[], sent: [] as number[] } : [],
  );
  for (let round = 0; round < rounds; round++)
    for (const { side, failed, sent } of rotated(results, round)) {
      const counts = await duringReloads(visitor, side);
      failed.push(counts.failed);
      sent.push(counts.failed + counts.answered);
    }
  return results.flatMap(({ side, failed, sent }) => [
    {
      what: `failed POSTs during ${reloads} reloads of nginx: ${titleOf(side)}`,
      value: median(failed),
      rounds: failed,
      unit: `of ${median(sent).toFixed(0)}`,
    },
    ...(side.name === "Skep"
      ? [{ what: "the same in its worst round", value: Math.max(...failed), unit: "POSTs", atMost: 0 }]
      : []),
  ]);
}

/** Measures HTTP/1.1, with the first HAProxy. */
export async function compare(setting: Setting, { rounds, seconds }: Sizes): Promise<readonly Figure[]> {
  const { visitor, builds } = setting;
  const sides = setting.sides.filter(
    ({ kind, build = builds[0] }) => ["app", "logged"].includes(kind) && build === builds[0],
  );
  const rows = new Map<string, Map<string, number[]>>();
  const record = ({ name }: Side, row: string, value: number): void => {
    const bySide = rows.getOrInsertComputed(row, () => new Map<string, number[]>());
    bySide.getOrInsertComputed(name, () => []).push(value);
  };
  const proxies = sides.filter(({ kind }) => kind === "app");
  for (let round = 0; round < rounds; round++) {
    for (const side of rotated(sides, round)) {
      const { rate, p99Ms } = await atFullLoad(visitor, side, seconds);
      const load = `64 clients${side.kind === "logged" ? ", with access log" : ""}`;
      record(side, `rate, ${load}`, rate);
      record(side, `p99, ${load}`, p99Ms);
    }
    for (const { side, method, p50Ms, p99Ms } of await atFixedRate(visitor, rotated(proxies, round), seconds)) {
      record(side, `median, ${fixedRate} ${method}/s`, p50Ms);
      record(side, `p99, ${fixedRate} ${method}/s`, p99Ms);
    }
  }
  return [...rows].flatMap(([row, bySide]) => {
    const peers = ["Traefik", "Caddy"].map((name) => median(bySide.get(name) ?? []));
    const isRate = row.startsWith("rate");
    const target = {
      atLeast: isRate ? Math.round(Math.max(...peers)) : undefined,
      atMost: row.startsWith("p99") ? Number(Math.min(...peers, seconds * 1_000).toFixed(2)) : undefined,
    };
    return [...bySide].map(([name, values]) => ({
      what: `${name}: ${row}`,
      value: median(values),
      rounds: values,
      unit: isRate ? "requests/s" : "ms",
      ...(name === "Skep" && target),
    }));
  });
}

export async function steady(setting: Setting, { steadySeconds }: Sizes): Promise<readonly Figure[]> {
  const { visitor } = setting;
  const figures: Figure[] = [];
  for (const name of ["Skep", "Caddy"] as const) {
    const isOurs = name === "Skep";
    const host = isOurs ? setting.host : setting.peerHost;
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
export async function change(
  { host, visitor, bundle, builds }: Setting,
  { rounds, sites }: Sizes,
): Promise<readonly Figure[]> {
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
  const floors: number[] = [];
  // The first round also waits for the sites above.
  for (let round = 0; round <= rounds; round++) {
    const name = `r${round}.sites.test`;
    const beganMs = performance.now();
    await host.skep(["service", "update", "-d", "--label-add", `skep.http.redirect=${name}`, "app"]);
    await eventually(() => visitor.get(host, `https://${name}/`), { what: name, withinMs: 300_000, everyMs: 100 });
    if (round === 0) continue;
    times.push((performance.now() - beganMs) / 1_000);
    floors.push(await secondsToLoad(host, builds[0]?.path ?? "haproxy", bundle));
  }
  const served = Number((await host.exec(["sh", "-c", "sort -u /run/skep-proxy-*/*/routes.map | wc -l"])).stdout);
  return [
    { what: "routes that the proxy has", value: served, unit: "routes", atLeast: sites },
    { what: `a change among ${sites} sites`, value: median(times), rounds: times, unit: "s", atMost: 5 },
    { what: "HAProxy alone reads that configuration", value: median(floors), rounds: floors, unit: "s" },
  ];
}

/** The floor of a change, which needs a new process. The daemon has deleted the certificates, so a copy gets them again. */
async function secondsToLoad(host: Host, haproxy: string, bundle: string): Promise<number> {
  const script = `set -e
    copy=$(mktemp -d -p /run) && trap 'rm -r "$copy"' EXIT
    find "$(dirname "$(ls -t /run/skep-proxy-*/*/routes.map | head -1)")" -type f -exec cp -t "$copy" {} +
    cd "$copy" && cut -d " " -f 1 certificates.list | while read -r name; do echo "$1" >"$name"; done
    LC_NUMERIC=C TIMEFORMAT=%3R && time SKEP_FOLDER=0 "$0" -c -q -f haproxy.cfg 2>/dev/null`;
  return Number((await host.exec(["bash", "-c", script, haproxy, bundle])).stderr);
}
