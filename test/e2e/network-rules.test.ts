// The balancer's rules in a real kernel. Each test has an empty network namespace.

import { expect, test } from "vitest";
import { SeededRandom } from "../../src/sim/random.js";
import { balancerOf } from "../../src/worker/network/balancer/listings.js";
import { balanceText } from "../../src/worker/network/balancer/rules.js";
import type { BalancerRules } from "../../src/worker/network/balancer/tables.js";
import { parseListed } from "../../src/worker/network/nft.js";
import { run } from "./support/index.js";
import { onRealHosts } from "./support/on-real-hosts.js";

const addresses = ["4097/10.0.1.2", "4097/10.0.1.63", "4097/10.0.1.64", "4098/10.0.1.2"].map((each) => `ip/${each}`);
const ports = ["tcp/1", "tcp/2", "udp/1", "sctp/65535"];

onRealHosts("the balancer's rules", () => {
  test("change from any set of frontends to any other set, and leave no map behind (seeded)", async () => {
    const random = new SeededRandom(64);
    const drawn = (frontend: string) =>
      ["10.0.1.11", "10.0.1.12", "10.0.1.13", "10.0.1.14"]
        .filter(() => random.int(2) === 0)
        .map((ip) => (ports.includes(frontend) ? `${ip}:80` : ip));
    const steps = [rulesOf([])];
    for (let step = 0; step < 40; step += 1) {
      const kept = (frontend: string) => steps[step]?.frontends.get(frontend) ?? [];
      steps.push(
        rulesOf([...addresses, ...ports].map((frontend) => [frontend, (random.int(2) ? drawn : kept)(frontend)])),
      );
    }
    steps.push(rulesOf([]));
    const listings = await listedAfterEach(steps.map((to, at) => balanceText(steps[at - 1], to)));
    expect(listings.map(read)).toEqual(steps);
    expect(listings.at(-1)).toBe(listings[0]);
  });

  test.each([
    "delete element ip balancer backends/tcp/0 { 0x1000001 }",
    "add element ip balancer backends/tcp/0 { 0x1000002 : 10.0.1.99 . 80 }",
    "flush chain ip balancer tcp/1",
    "insert rule ip balancer tcp/1 drop",
    "insert rule ip balancer tcp/2 drop",
  ])("count as altered after: %s", async (alteration) => {
    const rules = rulesOf([
      ["tcp/1", ["10.0.1.11:80", "10.0.1.12:80", "10.0.1.13:80"]],
      ["tcp/2", ["10.0.1.14:80"]],
    ]);
    expect((await listedAfterEach([balanceText(undefined, rules), alteration])).map(read)).toEqual([rules, undefined]);
  });
});

function rulesOf(frontends: readonly (readonly [string, readonly string[]])[]): BalancerRules {
  return { frontends: new Map(frontends.filter(([, backends]) => backends.length > 0)), lost: new Set() };
}

async function listedAfterEach(transactions: readonly string[]): Promise<readonly string[]> {
  const input = transactions.map((text) => `nft -f - <<'END'\n${text}\nEND\nnft -j list ruleset\n`).join("");
  return (await run(["unshare", "--net", "sh", "-e"], { input })).stdout.trim().split("\n");
}

function read(listing: string): BalancerRules | undefined {
  return balancerOf({
    links: [],
    forwarding: new Map(),
    devices: [],
    routes: [],
    routing: [],
    ruleset: parseListed(listing),
  }).rules;
}
