// What a webhook hears of a swarm's problems: whole clusters on virtual time.

import { expect, test } from "vitest";
import { publicProblems } from "../../src/manager/insight/index.ts";
import { SimCluster, type SimClusterOptions } from "../simulator/cluster/index.ts";
import { SeededRandom } from "../simulator/index.ts";
import { freshSeed } from "../support/seeds.ts";

const minuteMs = 60_000;
const hook = "https://chat.test/PLANTED";

async function notifying(options: SimClusterOptions) {
  const cluster = await SimCluster.start({ isSilent: true, areManagersHosts: true, ...options });
  const control = () => (cluster.leading ?? expect.unreachable()).control;
  for (const [name, url] of Object.entries({ hook, alive: "https://monitor.test/" })) {
    const spec = { annotations: { name, labels: {} }, data: Buffer.from(url), templating: undefined };
    await cluster.do(control().payloads.create(name, "secret", spec));
  }
  const { spec = expect.unreachable(), meta } = cluster.store.cluster ?? {};
  const asked = { ...spec, notifySecret: "hook", monitorSecret: "alive" };
  await cluster.do(control().cluster.update("set", meta?.version ?? 0, asked, { worker: false, manager: false }));
  const posts = () => cluster.webhook.requests.filter(({ json }) => json !== undefined);
  const messages = () => posts().flatMap(({ json = "", status }) => (status === 200 ? [JSON.parse(json)] : []));
  return {
    cluster,
    posts,
    messages,
    states: () => messages().map(({ state }) => state),
    pings: () => cluster.webhook.requests.length - posts().length,
    problems: () => publicProblems(control(), cluster.clock.now()),
  };
}

test("a lost node gives one message after a minute, and one all-clear", async () => {
  const { cluster, messages, states, pings } = await notifying({ hosts: 2 });
  await cluster.do(cluster.user.create({ name: "web", image: "app:1", replicas: 2 }));
  await cluster.advance(10_000);
  cluster.host("w1").powerOff();
  await cluster.advance(minuteMs);
  expect(states()).toEqual([]);
  await cluster.advance(4 * minuteMs);
  const id = `node-not-ready:${cluster.node("w1").id}`;
  expect(messages()).toMatchObject([{ id, state: "open", text: expect.stringContaining("Failure: w1 is down.") }]);
  cluster.host("w1").powerOn();
  await cluster.advance(2 * minuteMs);
  expect(messages()).toMatchObject([{}, { id, state: "resolved", since: messages()[0].since }]);
  expect(cluster.store.table("outbox").get("outbox")?.alerts).toEqual([]);
  expect(pings()).toBe(8);
});

test("a burst of problems arrives whole, in messages that ntfy accepts", async () => {
  const { cluster, posts, messages, problems } = await notifying({ hosts: 1 });
  const constraints = [`node.labels.${"a".repeat(200)}==1`];
  for (let at = 0; at < 80; at++)
    await cluster.do(cluster.user.create({ name: `${"web".repeat(19)}${at}`, image: "app:1", constraints }));
  await cluster.advance(3 * minuteMs);
  expect(Math.max(...posts().map(({ json = "" }) => Buffer.byteLength(json)))).toBeLessThan(32 * 1024);
  const heard: string[] = messages().flatMap((message) => message.problems.map(({ id }: { id: string }) => id));
  expect(heard.sort()).toEqual(
    problems()
      .map(({ ID }) => ID)
      .sort(),
  );
  expect(heard).toHaveLength(80);
});

const seeds = Array.from({ length: Number(process.env["SKEP_NOTIFY_SEEDS"] ?? 6) }, (_, at) => at + 1);

test.each(seeds)("an election adds at most one message (seed %i)", async (seed) => {
  const { cluster, states } = await notifying({ seed, managers: 3, hosts: 1 });
  const random = new SeededRandom(freshSeed(seed));
  cluster.webhook.answerMs = 3_000;
  // A third of the elections come during the message, and a third during the all-clear.
  const atMs = random.next() * 150_000;
  const isDue = (passedMs: number) => (seed % 3 === 0 ? passedMs >= atMs : states().length === seed % 3);
  let leader: ReturnType<SimCluster["host"]> | undefined;
  let backMs = -1;
  cluster.host("w1").powerOff();
  for (let passedMs = 0; passedMs < 260_000; passedMs += 1_000) {
    if (passedMs === 120_000) cluster.host("w1").powerOn();
    if (passedMs === backMs) leader?.powerOn();
    if (leader === undefined && isDue(passedMs)) {
      leader = cluster.host(cluster.managers.leader?.name ?? "");
      leader.powerOff();
      backMs = passedMs + 1_000 * (2 + Math.floor(random.next() * 15));
    }
    await cluster.advance(1_000);
  }
  expect(leader).toBeDefined();
  const allowed = ["open resolved", "open open resolved", "open resolved resolved"];
  expect(allowed).toContain(states().join(" "));
});

test("nodes that fail one after the other give one message, and a short outage gives none", async () => {
  const { cluster, messages } = await notifying({ hosts: 4 });
  for (const name of ["w1", "w2", "w3", "w4"]) {
    cluster.host(name).powerOff();
    await cluster.advance(6_000);
  }
  await cluster.advance(10_000);
  cluster.host("w4").powerOn();
  await cluster.advance(3 * minuteMs);
  expect(messages()).toMatchObject([{ problems: [{}, {}, {}], text: expect.stringContaining("3 new problems") }]);
});

test("a webhook that is down is a problem, silences the monitor, and later hears what it missed", async () => {
  const { cluster, posts, messages, problems, pings } = await notifying({ hosts: 1 });
  cluster.webhook.status = 500;
  cluster.host("w1").powerOff();
  await cluster.advance(2 * minuteMs);
  cluster.host("w1").powerOn();
  const pingsBefore = pings();
  await cluster.advance(8 * minuteMs);
  expect(posts()).toHaveLength(6);
  expect(pings()).toBe(pingsBefore);
  expect(problems().map(({ Message }) => Message)).toContain(
    "Notifications cannot be delivered to the webhook in secret hook: it responded with status 500.",
  );
  cluster.webhook.status = 200;
  await cluster.do(cluster.user.rotateSecret("hook", "https://chat.test/new"));
  await cluster.advance(10_000);
  expect(posts().at(-1)?.url).toBe("https://chat.test/new");
  expect(messages()[0].text).toContain("Resolved: w1 is down.");
  expect(problems()).toEqual([]);
});

test("a webhook that never answers fails after a bound", async () => {
  const { cluster, problems } = await notifying({ hosts: 1 });
  cluster.webhook.answerMs = 60 * minuteMs;
  cluster.host("w1").powerOff();
  await cluster.advance(2 * minuteMs);
  expect(problems().find(({ Kind }) => Kind === "notify-failing")?.Message).toContain("timed out after 10 s");
});
