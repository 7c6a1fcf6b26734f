// A request fails only through its own fault: routes pass to other services under load, and a server sends stray bodies.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { type Host, type Hosts, nodeWeb, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { startSwarm } from "../support/swarm.ts";

const timeoutMs = 240_000;
let hosts: Hosts;
let host: Host;

/** After a HEAD, a 204 and a 304, it sends a body all the same. */
const server = `require("node:net").createServer((socket) => socket.on("error", () => {}).on("data", (data) => {
  const [method, path] = String(data).split(" ");
  const status = Number(path?.slice(1)) || 200;
  const head = "HTTP/1.1 " + status + " A\\r\\ncontent-length: " + process.env.V.length + "\\r\\n\\r\\n";
  if (method !== "HEAD" && status === 200) return socket.write(head + process.env.V);
  socket.write(head, () => setTimeout(() => socket.write(process.env.V), 80));
})).listen(3000);
process.on("SIGTERM", () => process.exit(0));`;

const ask = `const ask = (host, method, path = "/") => new Promise((resolve) =>
  require("node:http").request({ host, method, path, agent: false, timeout: 30_000, headers: { host: "shop.test" } }, (res) => {
    let body = "";
    res.on("data", (part) => (body += part)).on("close", () => resolve(res.statusCode === 200 ? body : res.statusCode));
  }).on("timeout", () => resolve("hung")).on("error", ({ code }) => resolve(code)).end());
const counts = {};
const count = (answer) => (counts[answer] = (counts[answer] ?? 0) + 1);`;

/** Sends each node a GET and a POST, ten times a second, until the file exists. */
const client = `${ask}
const [stopFile, ...addresses] = process.argv.slice(1);
(async () => {
  const asked = [];
  let slowestMs = 0;
  while (asked.length < 10_000 && !require("node:fs").existsSync(stopFile)) {
    const sentMs = Date.now();
    for (const address of addresses) for (const method of ["GET", "POST"])
      asked.push(ask(address, method).then(count).then(() => (slowestMs = Math.max(slowestMs, Date.now() - sentMs))));
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  await Promise.all(asked);
  console.log(JSON.stringify({ counts, slowestMs }));
  process.exit();
})();`;

const afterStrayBodies = `${ask}
(async () => {
  for (let round = 0; round < 40; round++) for (const [method, path] of [["HEAD"], ["GET", "/204"], ["GET", "/304"]]) {
    await ask(process.argv[1], method, path);
    count(await ask(process.argv[1], "GET"));
  }
  console.log(JSON.stringify(counts));
})();`;

const app = (V: string, more: object = {}) => ({
  image: nodeWeb.name,
  command: ["node", "-e", server],
  environment: { V },
  ...more,
});
const routed = { deploy: { labels: { "skep.http": "http://shop.test:3000" } } };
const withData = { ...routed, volumes: ["data:/data"] };

onRealHosts(...needs(["haproxy"], "a route", { timeout: timeoutMs }), () => {
  beforeAll(async () => {
    hosts = await startHosts(2, { images: [nodeWeb] });
    host = hosts.host(1);
    await startSwarm(hosts);
    await host.skep("swarm update --dispatcher-heartbeat 10s".split(" "));
    await up({ web: app("web", routed) });
  }, timeoutMs);
  afterAll(() => hosts?.end());

  // https://github.com/mar10/wsgidav/issues/123
  test("whose server sends a body after a HEAD, a 204 or a 304 fails no other request", async () => {
    expect(await run(afterStrayBodies, host.address)).toEqual({ web: 120 });
  });

  // https://github.com/basecamp/kamal/issues/1147
  test.each([
    ["a renamed service", { api: app("api", routed), idle: app("idle") }, ["api", "web"]],
    ["a running service", { api: app("api"), idle: app("idle", routed) }, ["api", "idle"]],
    ["a service that replaces two", { one: app("one", withData) }, ["idle", "one"]],
    ["a renamed service with a volume", { two: app("two", withData) }, ["one", "two"]],
    ["the successor of a service without a task", { three: app("three", routed) }, ["three"]],
  ])("that passes to %s loses no request", async (name, services, answers) => {
    if (answers.length === 1) await host.skep("service scale shop_two=0".split(" "), { timeoutMs });
    const stopFile = join(host.directory, `stop-${answers.join("-")}`);
    const counted = run(client, stopFile, ...hosts.all.map(({ address }) => address));
    await up(services).finally(() => writeFileSync(stopFile, ""));
    const found = (await counted) as { counts: object };
    console.log(name, found);
    expect(Object.keys(found.counts).sort()).toEqual(answers);
  });
});

async function up(services: object): Promise<void> {
  const file = join(host.directory, "compose.yaml");
  writeFileSync(file, JSON.stringify({ services, volumes: { data: {} } }));
  await host.skep(["compose", "-p", "shop", "-f", file, ..."up -d --pull never --remove-orphans".split(" ")], {
    timeoutMs,
  });
}

async function run(script: string, ...args: readonly string[]): Promise<unknown> {
  return JSON.parse((await host.exec([process.execPath, "-e", script, ...args], { timeoutMs })).stdout);
}
