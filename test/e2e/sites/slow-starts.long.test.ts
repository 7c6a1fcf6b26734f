// An upgrade of data behind an open side port, as Gitea does it, on a real host.

import { afterAll, beforeAll, test } from "vitest";
import { needs } from "../../support/programs.js";
import { type Host, type Hosts, nodeWeb, startHosts } from "../support/index.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { startSwarm } from "../support/swarm.js";

/** A database whose statement takes as many milliseconds as it says. */
const database = `net.createServer((socket) => socket.on("error", () => {})
  .on("data", (ms) => setTimeout(() => socket.write("done"), Number(ms)))).listen(5432)`;

/** Opens its side port, computes, sends some quick statements and one slow statement, and only then listens. */
function application({ port = 3000, computeMs = 0, statementMs = 0 }): readonly string[] {
  const code = `(async () => {
    const log = (line) => fs.appendFileSync("/data/log", line + " ");
    net.createServer().listen(2222);
    log("start");
    for (const end = Date.now() + ${computeMs}; Date.now() < end; await timers.promises.setTimeout(1000))
      for (const { user } = process.cpuUsage(); process.cpuUsage().user - user < 30000; );
    const db = net.connect(5432, "db").setKeepAlive(true, 15000);
    for (const ms of [0, 0, 0, 0, ${statementMs}]) { db.write(String(ms)); await events.once(db, "data"); }
    log("done");
    http.createServer((_, res) => res.end(fs.readFileSync("/data/log"))).listen(${port});
  })()`;
  return ["node", "-e", code];
}

onRealHosts(...needs(["haproxy"], "slow starts of a site"), () => {
  let hosts: Hosts;
  let host: Host;

  beforeAll(async () => {
    hosts = await startHosts(1, { images: [nodeWeb] });
    host = hosts.host(1);
    await startSwarm(hosts);
  });

  afterAll(() => hosts?.end());

  function deploy(stack: string, release: Parameters<typeof application>[0]) {
    const common = { image: nodeWeb.name, init: true, pull_policy: "never" };
    const labels = { "skep.http": `http://${stack}.test:3000` };
    const depends_on = ["db"];
    const git = { ...common, command: application(release), volumes: ["data:/data"], depends_on, deploy: { labels } };
    const services = { git, db: { ...common, command: ["node", "-e", database] } };
    const input = JSON.stringify({ services, volumes: { data: {} } });
    return host.skep(["stack", "deploy", "-c", "-", stack], { input, mayFail: true, timeoutMs: 480_000 });
  }

  async function served(stack: string): Promise<string> {
    const get = `http.get({ host: "${host.address}", headers: { host: "${stack}.test" } }, (res) => res.pipe(process.stdout))`;
    return (await host.exec([process.execPath, "-e", get], { timeoutMs: 200_000 })).stdout;
  }

  test.concurrent("an upgrade that works for 6 minutes finishes", { timeout: 900_000 }, async ({ expect }) => {
    expect(await deploy("git", {})).toMatchObject({ code: 0 });
    const { code, stderr } = await deploy("git", { computeMs: 180_000, statementMs: 180_000 });
    expect([code, stderr]).toEqual([1, expect.stringMatching(/only on 2222\/tcp. It may be migrating its data/)]);
    const status = await host.skep(["system", "status"], { mayFail: true });
    expect(status.stdout).toContain("skep service rollback git_git");
    const state = async () =>
      (await host.skep(["service", "inspect", "--format", "{{.UpdateStatus.State}}", "git_git"])).stdout;
    await expect.poll(state, { timeout: 200_000, interval: 5_000 }).toBe("completed\n");
    expect(await served("git")).toBe("start done start done ");
  });

  test.concurrent("a wrong port is found although the program keeps its connection to the database", async ({
    expect,
  }) => {
    expect(await deploy("typo", {})).toMatchObject({ code: 0 });
    const { code, stderr } = await deploy("typo", { port: 4000 });
    expect([code, stderr]).toEqual([1, expect.stringMatching(/rolled back: .*was idle for 20s, only on .*4000/)]);
    expect(await served("typo")).toBe("start done start done start done ");
  });
});
