// Measures sites beside Traefik and Caddy: throughput, failures at a reload, a change among many sites, and a steady load.
//   npm run bench -- sites [--only rates,reload,compare,change,steady] [--rounds 5] [--seconds 2] [--sites 1000] [--steady-seconds 300]
//   npm run bench -- sites --only rates,reload --beside COMMIT --haproxy PATH,PATH
// Needs root, and haproxy, traefik, caddy, nginx, h2load and wrk. Exits 1 when a target is missed. Meant for a quiet machine.

import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { nodeWeb, realHosts, startHosts } from "../test/e2e/support/index.ts";
import { has, programPath } from "../test/support/programs.ts";
import { besideOption, versionsOf } from "./support/beside.ts";
import { figureRow, isMissed } from "./support/network/figure.ts";
import { align } from "./support/report.ts";
import { change, compare, rates, reload, steady } from "./support/sites/measures.ts";
import { setUp } from "./support/sites/setting.ts";

/** `change` comes last, because it leaves its sites behind. */
const parts = { rates, reload, compare, steady, change };
const { values: flags } = parseArgs({
  options: {
    ...besideOption,
    only: { type: "string", default: "rates,reload,compare,change" },
    haproxy: { type: "string" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "2" },
    sites: { type: "string", default: "1000" },
    "steady-seconds": { type: "string", default: "300" },
  },
});
const chosen = flags.only.split(",");
if (!chosen.every((name) => name in parts)) fail(`--only takes ${Object.keys(parts).join(",")}, not '${flags.only}'`);
const sizes = {
  rounds: count("rounds"),
  seconds: /^[1-9]\d*(\.5)?$/.test(flags.seconds)
    ? Number(flags.seconds)
    : fail("--seconds takes a number such as 2 or 1.5"),
  sites: count("sites"),
  steadySeconds: count("steady-seconds"),
};
const found = realHosts();
if (!found.ok) fail(`no real hosts: ${found.why}`);
const missing = ["haproxy", "traefik", "caddy", "nginx", "h2load", "wrk", "openssl"].filter((program) => !has(program));
if (missing.length > 0) fail(`${missing.join(", ")} not found. Run: npm run programs -- --bench`);

const versions = versionsOf(flags.beside);
const builds = (flags.haproxy ?? programPath("haproxy")).split(",").map((path) => ({
  path: resolve(path),
  version: /version ([\d.]+)/.exec(execFileSync(path, ["-v"], { encoding: "utf8" }))?.[1] ?? "unknown",
}));
const hosts = await startHosts(versions.length * builds.length + 1, { images: [nodeWeb] });
try {
  const setting = await setUp(hosts, versions, builds, flags.only !== "change");
  for (const [, measure] of Object.entries(parts).filter(([name]) => chosen.includes(name))) {
    const figures = await measure(setting, sizes);
    console.log(`${align(figures.map(figureRow))}\n`);
    if (figures.some(isMissed)) process.exitCode = 1;
  }
} finally {
  await hosts.end();
}

function count(name: Exclude<keyof typeof flags, "only" | "beside" | "haproxy">): number {
  return /^[1-9]\d*$/.test(flags[name]) ? Number(flags[name]) : fail(`--${name} takes a whole number above 0`);
}

function fail(message: string): never {
  console.error(message);
  process.exit(2);
}
