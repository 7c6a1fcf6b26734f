// The list of problems: its ids and starts, its bounds, its filters, and what each caller may read.

import { expect, test, vi } from "vitest";
import { wallTime } from "../../../src/base/index.ts";
import { serviceHealth } from "../../../src/cli/board/health.ts";
import { listProblems } from "../../../src/cli/board/problems.ts";
import { statusText } from "../../../src/cli/commands/system/status.ts";
import { swarmFindings } from "../../../src/cli/doctor/rules/swarm.ts";
import type { Explanation, SystemStatus } from "../../../src/docker/index.ts";
import { AccessRole, Credential } from "../../../src/gen/skep/v1/access.ts";
import { DiskContent } from "../../../src/gen/skep/v1/dispatcher.ts";
import { Cluster, UpdateState, WaitStage } from "../../../src/gen/skep/v1/objects.ts";
import { createInsight } from "../../../src/manager/insight/index.ts";
import { lostPathWarning, stackLabel } from "../../../src/model/index.ts";
import { aNode, aService, aTask, putService } from "../../support/memory.ts";
import { skepWith } from "../doctor/support.ts";
import { describeNodes, rows as pathRows } from "./rows/paths.ts";
import { changeWeb, describeWorker, failTask, putTask, putWeb, rows } from "./rows.ts";
import { healthySwarm, ownStatus } from "./support.ts";

test("a problem keeps its id and its start while its words change, and starts again after it has ended", async () => {
  const { change, list, clock } = await healthySwarm();
  const startMs = clock.now();
  await change((scene) => failTask(scene));
  const [first] = (await list()).Problems;
  expect(first).toMatchObject({ ID: "tasks-failing:s1", Since: new Date(startMs).toISOString() });
  await clock.advance(60_000);
  await change((scene) => failTask(scene, "task: non-zero exit (2)"));
  expect((await list()).Problems).toMatchObject([
    { ID: first?.ID, Since: first?.Since, Message: expect.stringContaining("(2)") },
  ]);
  // Nobody reads the list between the end and the next start.
  await change(putTask);
  await clock.advance(20_000);
  await change((scene) => failTask(scene));
  expect((await list()).Problems).toMatchObject([{ Since: new Date(clock.now()).toISOString() }]);
});

test("no start lies in the future after the clock was set back", async () => {
  const { change, control, clock } = await healthySwarm();
  await change((scene) => failTask(scene));
  const at = (nowMs: number) => createInsight(async () => undefined).problems(control, control.view, {}, nowMs);
  at(clock.now());
  const earlier = at(clock.now() - 86_400_000);
  expect(earlier.Problems).toMatchObject([{ Since: earlier.At }]);
});

test("a task that starts, a user's pause and a user's rollback are no problems", async () => {
  const { change, list, clock } = await healthySwarm();
  await change((scene) => putTask(scene, { state: "PREPARING" }));
  await change((scene) => changeWeb(scene, { updateStatus: { state: UpdateState.PAUSED, isPausedByUser: true } }));
  await clock.advance(59_000);
  expect((await list()).Problems).toEqual([]);
  await change(putTask);
  await change((scene) =>
    changeWeb(scene, { updateStatus: { state: UpdateState.ROLLBACK_COMPLETED }, rolledBack: {} }),
  );
  expect((await list()).Problems).toEqual([]);
});

test("a task without a free address is a problem at once", async () => {
  const { change, list } = await healthySwarm();
  const wait = { stage: WaitStage.ALLOCATOR, reason: "no free address" };
  await change((scene) => putTask(scene, { state: "NEW", nodeId: "", task: { wait } }));
  expect((await list()).Problems).toMatchObject([{ Kind: "tasks-unschedulable", Severity: "failure" }]);
});

test.each([
  ["no network device has the data-path address 203.0.113.2", "203.0.113.2", 0, /--advertise-addr NEW-ADDRESS/],
  ["no vxlan", "", 0, /'skep doctor' on h2/],
])("a node that says '%s' gets a remedy that helps", async (missing, dataPathAddr, mtu, remedy) => {
  const { change, list } = await healthySwarm();
  await change((scene) => describeWorker(scene, { overlay: { missing, dataPathAddr, mtu } }));
  expect(JSON.stringify((await list({ kind: "no-overlay" })).Problems)).toMatch(remedy);
});

test("two nodes behind NAT are one problem, also when a proxy loses the sites on the other node", async () => {
  const { change, list } = await healthySwarm();
  await change((scene) => pathRows["nodes-behind-nat"]?.cause(scene));
  expect((await list()).Problems.map(({ Kind }) => Kind)).toEqual(["nodes-behind-nat"]);
});

test("filters select by kind, node and service, and explain counts the other problems", async () => {
  const { change, list, client } = await healthySwarm();
  await change(({ tx }) => tx.put("node", aNode({ id: "n3", hostname: "h3", state: "DOWN" })));
  await change(rows["no-overlay"].cause);
  await change(rows["service-warning"].cause);
  const kinds = async (query: object) => (await list(query)).Problems.map(({ Kind }) => Kind);
  expect(await kinds({})).toEqual(["no-overlay", "node-not-ready", "service-warning"]);
  expect(await kinds({ node: "h3" })).toEqual(["node-not-ready"]);
  expect(await kinds({ service: "web" })).toEqual(["no-overlay", "service-warning"]);
  await expect(list({ service: "wbe" })).rejects.toThrow("wbe not found");
  await expect(list({ kind: "down" })).rejects.toThrow(/invalid kind "down".*node-not-ready/);
  expect(await client.get<Explanation>("/skep/v1/services/web/explain")).toMatchObject({ OtherProblems: 1 });
});

test.each([
  ["a viewer", AccessRole.VIEWER, [], false],
  ["the deployer of its stack", AccessRole.DEPLOYER, ["shop"], true],
])("%s reads the error of a service only if it manages that service", async (_, role, stacks, reads) => {
  const { change, list, views, link } = await healthySwarm();
  await change((scene) => {
    putWeb(scene, { spec: { annotations: { name: "web", labels: { [stackLabel]: "shop" } } } });
    failTask(scene, 'exec: "hunter2": not found');
    rows["login-failed"].cause(scene);
    const credential = {
      id: "c1",
      name: "guest",
      rights: { role, stacks: stacks as readonly string[] },
      expiresAt: wallTime(4e12),
    };
    scene.tx.put("credential", Credential.fromPartial(credential));
  });
  const forAdmin = (await list()).Problems;
  expect(forAdmin[0]?.Message).toContain("hunter2");
  link.caller = { kind: "remote", address: "10.0.0.9", credentialId: "c1" };
  const answer = await list();
  expect(answer.Problems).toMatchObject(forAdmin.map(({ ID, Since }) => ({ ID, Since })));
  for (const [view, text] of Object.entries({ ...(await views()), route: JSON.stringify(answer) })) {
    expect([view, text.includes("web.1 failed"), text.includes("hunter2")]).toEqual([view, true, reads]);
    expect(text).not.toContain("locked");
  }
});

test("a node's report cannot control the terminal, or make a message long", async () => {
  const { change, list, views } = await healthySwarm();
  await change((scene) => describeWorker(scene, { managerError: `\x1b[2J${"x".repeat(5_000)}` }));
  expect((await list()).Problems[0]?.Message).toHaveLength(1_000);
  const { status, explain, ui } = await views();
  expect(status + explain + ui).not.toContain("\x1b");
});

test("a large swarm gives a bounded answer, counts all problems, and does not scan for each reader", async () => {
  const { change, list, counted, store, clock, views, openFeed } = await healthySwarm();
  const wait = { stage: WaitStage.SCHEDULER, reason: "no suitable node" };
  await change(({ tx }) => {
    for (let at = 0; at < 600; at++) {
      putService(tx, aService({ id: `big${at}`, constraints: ["node.labels.disk==ssd"] }));
      tx.put("task", aTask({ serviceId: `big${at}`, state: "PENDING", task: { wait } }));
    }
  });
  const { Problems, LeftOut } = await list();
  expect([Problems.length, LeftOut, counted("tasks-unschedulable")]).toEqual([200, 400, 600]);
  expect(Problems.filter(({ Remedies }) => Remedies.join().includes("--label-add"))).toHaveLength(20);
  expect((await list({ service: "big599" })).Problems).toHaveLength(1);

  let scans = 0;
  const pin = store.pin.bind(store);
  store.pin = () => {
    scans += 1;
    return pin();
  };
  for (let write = 0; write < 10; write++) {
    await change(putTask);
    await list();
    await clock.advance(50);
  }
  expect(scans).toBe(2);

  const { status, doctor } = await views();
  expect(status).toMatch(/health {2}600 problems.*and 580 more problems/s);
  expect(doctor).toContain("The swarm has 400 more problems");
  const { board } = await openFeed();
  expect([...board.services.values()].filter((service) => serviceHealth(service) === "failed")).toHaveLength(600);
});

test("an open board of 200 services scans every two seconds while the swarm changes, and misses no problem", async () => {
  const { change, store, clock, openFeed } = await healthySwarm();
  await change(({ tx }) => {
    for (let at = 0; at < 200; at++) putService(tx, aService({ id: `idle${at}`, replicas: 0 }));
  });
  const feed = await openFeed();
  const scans = vi.spyOn(store, "pin");
  for (let write = 0; write < 50; write++) {
    await change(putTask);
    await clock.advance(200);
  }
  expect(scans.mock.calls.length).toBeLessThanOrEqual(12);
  await change((scene) => failTask(scene));
  await clock.advance(2_500);
  expect(listProblems(feed.board)).toHaveLength(1);
});

test("a board takes back the colour and the card when a problem ends by time alone", async () => {
  const { change, openFeed, clock } = await healthySwarm();
  await change((scene) => failTask(scene));
  await change((scene) => putTask(scene, { id: "t2", atMs: scene.nowMs + 1 }));
  const feed = await openFeed();
  const shown = () => [...[...feed.board.services.values()].map(serviceHealth), listProblems(feed.board).length];
  expect(shown()).toEqual(["warning", 1]);
  await clock.advance(302_000);
  expect(shown()).toEqual(["ok", 0]);
});

test("doctor fails for a broken node, and only warns about a broken service", async () => {
  const { change, client } = await healthySwarm();
  await change((scene) => failTask(scene));
  await change(rows["no-overlay"].cause);
  const status = await client.get<SystemStatus>("/skep/v1/status");
  expect(swarmFindings([{ ...skepWith(), nodes: [], status }])).toMatchObject([
    { Host: "h2", Code: "no-overlay", Severity: "failure" },
    { Host: "h1", Code: "tasks-failing", Severity: "warning" },
  ]);
});

test("without a leader the status gives no number", async () => {
  const { node, client } = await healthySwarm();
  node.ownControl = undefined;
  const status = await client.get<SystemStatus>("/skep/v1/status");
  expect(statusText(status, 0)).toContain("health  unknown: the leader is not responding");
  const { Leader: _, ...Swarm } = ownStatus.Swarm;
  expect(statusText({ ...status, Swarm }, 0)).toContain("health  unknown: there is no leader");
});

test("from 10,000 tasks on, readers cause no scan, and a scan in the background finds a new problem", async () => {
  const { change, list, store, clock } = await healthySwarm();
  for (let service = 0; service < 20; service++) {
    await change(({ tx }) => {
      putService(tx, aService({ id: `big${service}` }));
      for (let slot = 1; slot <= 500; slot++) tx.put("task", aTask({ serviceId: `big${service}`, slot }));
    });
  }
  await clock.advance(15_000);
  await change(({ tx }) => {
    putService(tx, aService({ id: "stuck", constraints: ["node.labels.disk==ssd"] }));
    const wait = { stage: WaitStage.SCHEDULER, reason: "no suitable node" };
    tx.put("task", aTask({ serviceId: "stuck", state: "PENDING", task: { wait } }));
  });
  let scans = 0;
  const pin = store.pin.bind(store);
  store.pin = () => {
    scans += 1;
    return pin();
  };
  await clock.advance(10_000);
  expect([(await list({ service: "stuck" })).Problems.length, scans]).toEqual([0, 0]);
  await clock.advance(5_000);
  expect([(await list({ service: "stuck" })).Problems.length, scans]).toEqual([1, 1]);
});

test("a path that `always` blocks names the node that cannot encrypt", async () => {
  const { change, list } = await healthySwarm();
  const warnings = (peer: string) => ({ texts: [lostPathWarning(peer, 4790)], causes: [{ lostPeer: peer }] });
  await change((scene) =>
    describeNodes(scene, "203.0.113", (peer) => ({ wireguardKey: "", warnings: warnings(peer) })),
  );
  const choose = (trafficEncryption: string) =>
    change(({ tx }) =>
      tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, spec: { ...tx.cluster?.spec, trafficEncryption } })),
    );
  await choose("auto");
  expect(JSON.stringify(await list())).not.toContain("wireguard-tools");
  await choose("always");
  expect(JSON.stringify(await list())).toContain("install wireguard-tools on h2");
});

const mib = 2 ** 20;

test.each([
  {
    cause: "a container",
    users: [{ kind: "layers", name: "shop_web", container: "shop_web.1.a", bytes: 528 * mib }],
    says: "100% full, with 0 B left. Largest users: container files of shop_web (528 MiB), volume crm_rows (10 MiB). Unexplained: 62 MiB.",
    step: "'docker diff shop_web.1.a' on h2",
  },
  {
    cause: "nothing that the node knows",
    users: [],
    says: "left. Unexplained: 590 MiB. Largest users: volume crm_rows (10 MiB).",
    step: "'du -xh -d 3 DIRECTORY' on h2",
  },
  {
    cause: "many small files",
    space: { freeBytes: 150 * mib, usedInodesShare: 1 },
    users: [{ kind: "volume", name: "mail", bytes: mib, files: 9_000, isPartial: true }],
    says: "75% full, with 150 MiB left, and 100% of its inodes are in use. Most files: volume mail (over 9,000). Unexplained: 999 files.",
    step: "'skep volume ls --node h2'",
  },
])("the problem of a disk that $cause has filled names that", async ({ space, users, says, step }) => {
  const { change, list, control } = await healthySwarm();
  const disks = [
    { use: "engine", path: "/var/lib/docker", totalBytes: 1_000, freeBytes: 0 },
    { use: "skep", path: "/var/lib/skep", totalBytes: 600 * mib, freeBytes: 0, ...space },
  ];
  const all = [{ kind: "volume", name: "crm_rows", bytes: 10 * mib, files: 1 }, ...users];
  const measured = disks.map(({ use, path }) => ({
    ...DiskContent.fromPartial({ path, usedBytes: 600 * mib, usedInodes: 10_000, users: use === "skep" ? all : [] }),
    prunableBytes: 0,
  }));
  control.diskContentsOf = () => ({ disks, measured });
  await change((...given) => rows["disk-unusable"].cause(...given));
  const [problem] = (await list()).Problems;
  expect(problem?.Message).toContain(says);
  expect(problem?.Remedies[0]).toContain(step);
});
