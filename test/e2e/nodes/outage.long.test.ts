// A short outage kills nothing. Daemons freeze and links fail while their containers keep running. The tests run in
// order on one swarm: h1 to h3 are managers, and h4 is a worker.

import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually, type Host, type Hosts, startHosts, web } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { leaderOf, nodeStates, serviceContainers, startSwarm, untilRunning } from "../support/swarm.ts";

const withinMs = 90_000;
const poll = { timeout: withinMs, interval: 250 };
/** Longer than an election and the time that a new leader gives each node. */
const frozenMs = 15_000;

let hosts: Hosts;

onRealHosts("a short outage", { timeout: 4 * withinMs }, () => {
  beforeAll(async () => {
    hosts = await startHosts(4, { images: [web("1")] });
    await startSwarm(hosts, { managers: 3 });
    await create("everywhere", "--mode", "global");
    await create("db", "--constraint", "node.hostname==h4", "--mount", "src=rows,dst=/rows", "--publish", "8080:80");
    await untilRunning(hosts, "everywhere", 4, withinMs);
    await untilRunning(hosts, "db", 1, withinMs);
    // From now on only the home of its volume holds the task on h4.
    await eventually(async () => (await replicas()).includes("db 1/1"), { what: "db counts as running", withinMs });
    await lines("service", "update", "--detach", "--constraint-rm", "node.hostname==h4", "db");
  }, 4 * withinMs);
  afterAll(() => hosts?.end());

  test.each([
    {
      what: "frozen daemon",
      page: /^web 1/,
      begin: async (host: Host) => signal(host, "SIGSTOP"),
      end: async (host: Host) => signal(host, "SIGCONT"),
    },
    { what: "cut link", page: /^$/, begin: (host: Host) => host.linkDown(), end: (host: Host) => host.linkUp() },
  ])("a worker with a $what keeps the task whose data it has, and its global task", async ({ page, begin, end }) => {
    await untilAllReady();
    await expect.poll(served, poll).toMatch(/^web 1/);
    const before = await containers();
    await begin(hosts.host(4));
    try {
      await expect.poll(tasksOfDb, poll).toEqual(["Ready Pending", "Shutdown Running"]);
      expect(await lines("service", "ps", "db", "--filter", "node=h4", "--no-trunc", "--format", "{{.Error}}")).toEqual(
        ['"node is down: the task is kept if the node returns before a replacement runs"'],
      );
      // Traefik asks for these tasks.
      expect(
        await lines("service", "ps", "everywhere", "--filter", "desired-state=running", "--format", "{{.Node}}"),
      ).toEqual(["h1", "h2", "h3"]);
      await expect.poll(replicas, poll).toEqual(["db 0/1", "everywhere 3/3"]);
      await expect.poll(served, poll).toMatch(page);
    } finally {
      await end(hosts.host(4));
    }
    await expect.poll(tasksOfDb, poll).toEqual(["Running Running"]);
    await expect.poll(replicas, poll).toEqual(["db 1/1", "everywhere 4/4"]);
    await expect.poll(served, poll).toMatch(/^web 1/);
    expect(await containers()).toEqual(before);
  });

  test("a frozen leader is the only node that goes Down, and no container restarts", async () => {
    await untilAllReady();
    const before = await containers();
    const leader = await leaderOf(hosts, hosts.host(1));
    const leaderId = (await leader.skep(["info", "--format", "{{.Swarm.NodeID}}"])).stdout.trim();
    const earlier = new Set(downLines());
    signal(leader, "SIGSTOP");
    try {
      await sleep(frozenMs);
      await eventually(() => downLines().some((line) => !earlier.has(line) && line.includes(leaderId)), {
        what: "the new leader gives up the frozen one",
        withinMs,
      });
    } finally {
      signal(leader, "SIGCONT");
    }
    await untilAllReady();
    await expect.poll(replicas, poll).toEqual(["db 1/1", "everywhere 4/4"]);
    expect(downLines().filter((line) => !earlier.has(line) && !line.includes(leaderId))).toEqual([]);
    expect(await containers()).toEqual(before);
  });

  test("a task that can run elsewhere is replaced, and its old container stops when the node returns", async () => {
    await create("web", "--replicas", "4");
    const { containers: before } = await untilRunning(hosts, "web", 4, withinMs);
    expect(before.map(({ host }) => host)).toContain("h4");
    await expect.poll(replicas, poll).toContain("web 4/4");
    signal(hosts.host(4), "SIGSTOP");
    try {
      await untilRunning(hosts, "web", 5, withinMs);
      const errorOnH4 = () =>
        lines("service", "ps", "web", "--filter", "node=h4", "--format", "{{.DesiredState}}{{.Error}}");
      await expect.poll(errorOnH4, poll).toEqual(["Shutdown"]);
    } finally {
      signal(hosts.host(4), "SIGCONT");
    }
    const { containers: after } = await untilRunning(hosts, "web", 4, withinMs);
    expect(after.map(({ host }) => host)).not.toContain("h4");
  });

  test("info shows the true heartbeat period, and 5 s means 5 s", async () => {
    expect(await lines("info")).toContain("Heartbeat Period: 1 second");
    await lines("swarm", "update", "--dispatcher-heartbeat", "5s");
    expect(await lines("info")).toContain("Heartbeat Period: 5 seconds");
    await untilAllReady();
    // The node's next heartbeat is the first with the new period.
    await sleep(2_000);
    const earlier = downLines();
    signal(hosts.host(4), "SIGSTOP");
    await sleep(5_000);
    signal(hosts.host(4), "SIGCONT");
    expect(downLines()).toEqual(earlier);
  });
});

function signal({ daemon, name }: Host, which: "SIGSTOP" | "SIGCONT"): void {
  process.kill(daemon.pid ?? expect.unreachable(`no daemon runs on ${name}`), which);
}

/** The sorted lines that a command prints on h2. */
async function lines(...args: string[]): Promise<readonly string[]> {
  const { stdout } = await hosts.host(2).skep(args);
  return stdout
    .trim()
    .split("\n")
    .map((line) => line.trim())
    .sort();
}

async function create(name: string, ...flags: string[]): Promise<void> {
  await lines("service", "create", "--detach", "--name", name, "--stop-grace-period", "1s", ...flags, "web:1");
}

function replicas(): Promise<readonly string[]> {
  return lines("service", "ls", "--format", "{{.Name}} {{.Replicas}}");
}

/** The desired and the current state of each task. */
async function tasksOfDb(): Promise<readonly string[]> {
  const shown = await lines("service", "ps", "db", "--format", "{{.DesiredState}} {{.CurrentState}}");
  return shown.map((line) => line.split(" ", 2).join(" "));
}

/** The answer at the published port of h2; empty if there is none. */
async function served(): Promise<string> {
  const h2 = hosts.host(2);
  const curl = ["curl", "--silent", "--noproxy", "*", "--max-time", "1", `http://${h2.address}:8080/`];
  return (await h2.exec(curl, { mayFail: true })).stdout;
}

async function containers(): Promise<readonly string[]> {
  const all = await Promise.all(["db", "everywhere"].map((name) => serviceContainers(hosts, name)));
  return all
    .flat()
    .map(({ host, id }) => `${host} ${id}`)
    .sort();
}

function downLines(): readonly string[] {
  return hosts.all.flatMap(({ daemon }) =>
    daemon
      .log(100_000)
      .split("\n")
      .filter((line) => line.includes(" node down ")),
  );
}

async function untilAllReady(): Promise<void> {
  const states = async () => Object.values(await nodeStates(hosts.host(2)));
  await expect.poll(states, poll).toEqual(Array(4).fill("Ready Active"));
}
