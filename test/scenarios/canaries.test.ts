// Canary updates, and pausing any update: whole clusters on virtual time.

import { describe, expect, test } from "vitest";
import { type Task, UpdateState } from "../../src/gen/skep/v1/objects.ts";
import { EndpointMode, type ServiceSpec } from "../../src/gen/skep/v1/specs.ts";
import { countTasks, findService } from "../../src/manager/control/index.ts";
import { endpointRow } from "../../src/manager/dispatcher/networks/rows.ts";
import { convergenceOf } from "../../src/manager/insight/convergence.ts";
import { explain } from "../../src/manager/insight/explain/explain.ts";
import { plan } from "../../src/manager/insight/plan/plan.ts";
import { isWanted, specWarnings } from "../../src/model/index.ts";
import { specOf } from "../../src/store/index.ts";
import { SimCluster, type SimServiceOptions } from "../simulator/cluster/index.ts";
import { serviceSpec } from "../simulator/cluster/spec.ts";
import { isCanary } from "../support/tasks.ts";

const one = { "skep.canary": "1" };

/** The service `web` with three tasks of app:1 on three hosts. */
async function running(options: Partial<SimServiceOptions> = {}) {
  const cluster = await SimCluster.start();
  const { user } = cluster;
  for (const name of options.networks ?? []) await cluster.do(user.createNetwork(name));
  const quick = { stopGraceMs: 500, restartDelayMs: 100, monitorMs: 1_000 };
  await cluster.do(user.create({ name: "web", image: "app:1", replicas: 3, labels: one, ...quick, ...options }));
  const service = () => findService(cluster.store, "web");
  const status = () => service().updateStatus;
  /** The running containers: `1 1 2` are two of app:1 and one of app:2. */
  const images = (): string =>
    cluster
      .running("web")
      .map(({ image }) => image.replace("app:", ""))
      .sort()
      .join(" ");
  const until = async (state: keyof typeof UpdateState | undefined, expected: string, withinMs = 30_000) => {
    const isThere = () => status()?.state === (state && UpdateState[state]) && images() === expected;
    await cluster.eventually(`${state} with ${expected}`, isThere, withinMs).catch((error: Error) => {
      throw new Error(`${error.message}; it has ${images()}, ${status()?.message}`);
    });
    await cluster.advance(100);
  };
  await until(undefined, Array.from({ length: options.replicas ?? 3 }, () => "1").join(" "));
  const containers = (image: string) =>
    cluster
      .running("web")
      .filter((each) => each.image === image)
      .map(({ containerId }) => containerId)
      .sort();
  const change = (to: (spec: ServiceSpec) => ServiceSpec) => cluster.do(user.update("web", to));
  return {
    cluster,
    service,
    status,
    images,
    until,
    containers,
    change,
    old: containers("app:1"),
    canaries: (): readonly Task[] => cluster.tasks("web").filter((task) => isCanary(task) && isWanted(task)),
    deploy: (image: string, sim?: string) => change((spec) => withImage(spec, image, sim)),
    steer: (action: "promote" | "pause" | "resume") => cluster.do(user.steer(action, "web")),
    convergence: () => convergenceOf(cluster.store, service(), cluster.clock.now()),
    stays: (expected: string) => cluster.throughout(expected, () => images() === expected, 10_000),
  };
}

async function waiting(options: Partial<SimServiceOptions> = {}, expected = "1 1 1 2") {
  const web = await running(options);
  await web.deploy("app:2");
  await web.until("PAUSED", expected);
  return web;
}

function withImage({ task, ...spec }: ServiceSpec, image: string, sim?: string): ServiceSpec {
  const container = task?.container && { ...task.container, image, labels: sim ? { "skep.sim": sim } : {} };
  return { ...spec, task: task && { ...task, container } };
}

const withLabels = (labels: Record<string, string>) => (spec: ServiceSpec) => ({
  ...spec,
  annotations: { name: "web", labels },
});

// R-420†: With `skep.canary`, an update starts canaries beside the old tasks, and waits.
describe("R-420 an update starts its canaries beside the old tasks and waits", () => {
  test("promote keeps the canary, and replaces the other tasks", async () => {
    const web = await waiting();
    await web.stays("1 1 1 2");
    expect(web.containers("app:1")).toEqual(web.old);
    expect(web.status()?.message).toBe(
      "1 canary runs: 'skep service promote web' continues the update, 'skep service rollback web' ends it",
    );
    expect(web.convergence()).toMatchObject({
      State: "waiting",
      Reason: "canaries",
      Update: { Canary: { Running: 1 } },
    });
    const [canary] = web.containers("app:2");
    await web.steer("promote");
    await web.until("COMPLETED", "2 2 2");
    expect(web.containers("app:2")).toContain(canary);
    expect(web.status()).toMatchObject({ total: 3, done: 3, failed: 0 });
    expect(web.service().notes.map(({ reason }) => reason)).toEqual(["promoted"]);
    await expect(web.steer("promote")).rejects.toThrow("service web has no canaries to promote");
  });

  test("with as many canaries as replicas, promote starts no task", async () => {
    const web = await waiting(
      { replicas: 11, labels: { "skep.canary": "20" } },
      `${"1 ".repeat(11)}${"2 ".repeat(10)}2`,
    );
    const green = web.containers("app:2");
    await web.steer("promote");
    await web.until("COMPLETED", `${"2 ".repeat(10)}2`, 2_000);
    expect(web.containers("app:2")).toEqual(green);
  });

  test("a global service runs its canaries on some nodes, and wants no more tasks", async () => {
    const web = await waiting({ mode: "global", labels: { "skep.canary": "2" } }, "1 1 1 2 2");
    expect(countTasks(web.cluster.store, web.service())).toMatchObject({ running: 5, desired: 3 });
    await web.cluster.do(web.cluster.join("w4"));
    await web.until("PAUSED", "1 1 1 1 2 2");
    await web.steer("promote");
    await web.until("COMPLETED", "2 2 2 2");
  });

  test("a canary shares a node and a volume with its old task", async () => {
    await waiting({ volume: "cache", maxReplicasPerNode: 1 });
  });

  test("a canary with a host port takes a free node", async () => {
    const web = await waiting({ replicas: 2, hostPort: 8080 }, "1 1 2");
    expect(Object.values(web.cluster.spread("web"))).toEqual([1, 1, 1]);
    expect(specWarnings(specOf(web.cluster.store, web.service()))).toEqual([expect.stringContaining("port 8080")]);
  });

  test("only a canary has the name canary.web, until it is promoted", async () => {
    const web = await waiting({ networks: ["back"] });
    const named = () =>
      [...web.cluster.store.table("address").all()].flatMap((address) => {
        const row = endpointRow(web.cluster.store, address)?.row;
        return row?.$case === "endpoint" && row.value.names.includes("canary.web") ? row.value.taskId : [];
      });
    expect(named()).toEqual(web.canaries().map(({ id }) => id));
    await web.steer("promote");
    await web.until("COMPLETED", "2 2 2");
    expect(named()).toEqual([]);
  });

  test("they start although an earlier update has left a task that finds no node", async () => {
    const web = await running({ replicas: 1, labels: {}, order: "START_FIRST" });
    const placement = serviceSpec({ name: "web", constraints: ["node.hostname==none"] }).task?.placement;
    const { task } = specOf(web.cluster.store, web.service());
    await web.change((spec) => withImage({ ...spec, task: task && { ...task, placement } }, "app:2"));
    await web.until("UPDATING", "1");
    await web.cluster.advance(5_000);
    await web.change((spec) => withLabels(one)(withImage({ ...spec, task }, "app:3")));
    await web.until("PAUSED", "1 3");
    expect(web.containers("app:1")).toEqual(web.old);
  });

  test("promote is refused while a canary does not run", async () => {
    const web = await running();
    await web.deploy("app:2", "start=20s");
    await web.cluster.advance(1_000);
    expect(web.convergence()).toMatchObject({ State: "progressing" });
    await expect(web.steer("promote")).rejects.toThrow("only 0 of 1 canaries of service web are running");
  });

  test("a change that replaces no task starts no canary", async () => {
    const web = await running();
    await web.cluster.do(web.cluster.user.scale("web", 4));
    await web.until(undefined, "1 1 1 1");
  });

  test("plan and explain tell of the canaries", async () => {
    const web = await running();
    const { control } = web.cluster.leading ?? expect.unreachable();
    const spec = withImage(specOf(control.view, web.service()), "app:2");
    const options = { rollback: false, registryAuthFrom: "spec", nowMs: 0 } as const;
    const planned = await plan(control, { service: "web", version: undefined, spec, options }, 1, async () => {});
    expect(planned.plan.Tasks).toMatchObject({ Replaced: 3, Added: 0 });
    expect(planned.plan.Notes?.[0]?.Message).toContain("First 1 canary runs alongside the old tasks, as canary.web.");
    await web.deploy("app:2");
    await web.until("PAUSED", "1 1 1 2");
    const { Update, Notes } = explain(web.cluster.store, "web", web.cluster.clock.now());
    expect(Update).toMatchObject({
      Canaries: 1,
      Next: "the old tasks keep their spec until you promote the canaries or roll back",
    });
    expect(Notes?.map(({ Reason }) => Reason)).toEqual(["started", "awaiting-promotion"]);
  });
});

// R-421†: While canaries wait, every other task gets the old spec. The number of replicas counts for both specs.
describe("R-421 old tasks keep the old spec while canaries wait", () => {
  test("after a crash", async () => {
    const web = await waiting();
    const canary = web.containers("app:2");
    for (const { host, containerId, image } of web.cluster.running("web"))
      if (image === "app:1") web.cluster.host(host).engine.killProcess(containerId);
    await web.cluster.advance(50);
    expect(web.convergence().State).toBe("progressing");
    await web.until("PAUSED", "1 1 1 2");
    expect(web.containers("app:2")).toEqual(canary);
  });

  test.each(["dies", "is drained"])("when the node of a canary %s, which is no failure", async (what) => {
    const web = await waiting();
    const host = web.cluster.running("web").find(({ image }) => image === "app:2")?.host ?? "";
    if (what === "dies") web.cluster.host(host).powerOff();
    else await web.cluster.do(web.cluster.user.setAvailability(host, "DRAIN"));
    await web.cluster.eventually("it is empty", () => web.cluster.spread("web")[host] === undefined);
    await web.until("PAUSED", "1 1 1 2");
  });

  test("scaling adds old tasks, and a rollback keeps their number", async () => {
    const web = await waiting();
    const canary = web.containers("app:2");
    await web.cluster.do(web.cluster.user.scale("web", 5));
    await web.until("PAUSED", "1 1 1 1 1 2");
    expect(web.containers("app:2")).toEqual(canary);
    await web.cluster.do(web.cluster.user.rollback("web"));
    await web.until("ROLLBACK_COMPLETED", "1 1 1 1 1");
    expect(web.containers("app:1")).toEqual(expect.arrayContaining(web.old));
  });

  test("also across a scale to 0", async () => {
    const web = await waiting();
    await web.cluster.do(web.cluster.user.scale("web", 0));
    await web.until("PAUSED", "");
    await web.cluster.do(web.cluster.user.scale("web", 2));
    await web.until("PAUSED", "1 1 2");
  });

  test("their secret cannot be removed", async () => {
    const web = await running({ secret: "one" });
    await web.change(({ task, ...spec }) => ({
      ...spec,
      task: task?.container && { ...task, container: { ...task.container, secrets: [] } },
    }));
    const { control } = web.cluster.leading ?? expect.unreachable();
    await expect(web.cluster.do(control.payloads.remove("r", "secret", "web"))).rejects.toThrow("is in use");
  });
});

// R-422†: A failing canary rolls the update back, and no old task stops.
describe("R-422 a failing canary rolls back, and touches no old task", () => {
  test.each([
    ["exits", "app:2", "exit=3@200ms", "canary web.1 ended: task: non-zero exit (3)"],
    ["exits long after the monitor time", "app:2", "exit=0@20s", "canary web.1 ended: exit code 0"],
    ["becomes unhealthy", "app:2", "health=bad@2s", "canary web.1 failed: dockerexec: unhealthy container"],
    ["has no image", "missing/app:2", undefined, "manifest unknown"],
  ])("that %s", async (_, image, sim, words) => {
    const web = await running({ labels: { "skep.canary": "2" } });
    await web.deploy(image, sim);
    await web.until("ROLLBACK_COMPLETED", "1 1 1");
    expect(web.status()?.message.replace("web.2", "web.1")).toContain(words);
    expect(web.containers("app:1")).toEqual(web.old);
    expect(web.service().notes.map(({ reason }) => reason)).toEqual(["rolled-back"]);
  });

  test("that finds no node", async () => {
    const web = await running({ hostPort: 8080 });
    await web.deploy("app:2");
    await web.until("ROLLBACK_COMPLETED", "1 1 1", 11 * 60_000);
    expect(web.status()?.message).toContain("made no progress for 10m: no suitable node");
    expect(web.containers("app:1")).toEqual(web.old);
  });

  test("a user's rollback does the same, and a second one does not roll the canary out", async () => {
    const web = await waiting();
    await web.cluster.do(web.cluster.user.rollback("web"));
    await web.until("ROLLBACK_COMPLETED", "1 1 1");
    expect(web.containers("app:1")).toEqual(web.old);
    await expect(web.cluster.do(web.cluster.user.rollback("web"))).rejects.toThrow("does not have a previous spec");
  });

  test("it goes back to the spec that runs, and not to an update that has failed", async () => {
    const web = await running({ labels: {}, order: "START_FIRST" });
    await web.deploy("missing/app:2");
    await web.until("PAUSED", "1 1 1");
    await web.change((spec) => withLabels(one)(withImage(spec, "app:3", "exit=1@200ms")));
    await web.until("ROLLBACK_COMPLETED", "1 1 1");
    expect(specOf(web.cluster.store, web.service()).task?.container?.image).toBe("app:1");
  });
});

// R-423†: `skep.canary.promote-after` counts from the start of the youngest canary, across leaders.
describe("R-423 promote-after", () => {
  const labels = { ...one, "skep.canary.promote-after": "20s" };

  test("promotes healthy canaries on time, also across a new leader and a redeploy", async () => {
    const web = await running({ labels });
    await web.deploy("app:2");
    await web.until("UPDATING", "1 1 1 2");
    await web.stays("1 1 1 2");
    expect(web.convergence()).toMatchObject({ State: "progressing", Reason: "canaries" });
    expect(web.convergence().MonitorLeftMs).toBeUndefined();
    await web.cluster.restartManager();
    await web.deploy("app:2");
    const tookMs = await web.cluster.eventually("they are promoted", () => web.status()?.canary === undefined);
    expect(tookMs).toBeGreaterThan(5_000);
    expect(tookMs).toBeLessThan(10_000);
    await web.until("COMPLETED", "2 2 2");
  });

  test("promotes nothing while a user has paused the update", async () => {
    const web = await running({ labels: { ...labels, "skep.canary.promote-after": "2s" } });
    await web.deploy("app:2");
    await web.until("UPDATING", "1 1 1 2");
    await web.steer("pause");
    await web.stays("1 1 1 2");
    await web.steer("resume");
    await web.until("COMPLETED", "2 2 2");
  });
});

// R-424†: A second update replaces only the canaries.
describe("R-424 a second update while canaries wait", () => {
  test("replaces only the canaries, and a rollback returns to the old tasks", async () => {
    const web = await waiting();
    await web.deploy("app:3");
    await web.until("PAUSED", "1 1 1 3");
    await web.cluster.do(web.cluster.user.rollback("web"));
    await web.until("ROLLBACK_COMPLETED", "1 1 1");
    expect(web.containers("app:1")).toEqual(web.old);
  });

  test("with the old spec ends the canaries", async () => {
    const web = await waiting();
    await web.deploy("app:1");
    await web.until(undefined, "1 1 1");
    expect(web.containers("app:1")).toEqual(web.old);
  });

  test("changes their number, and without the label promotes them", async () => {
    const web = await waiting();
    await web.change(withLabels({ "skep.canary": "3" }));
    await web.until("PAUSED", "1 1 1 2 2 2");
    await web.change(withLabels({ "skep.canary": "2" }));
    await web.until("PAUSED", "1 1 1 2 2");
    await web.change(withLabels({}));
    await web.until("COMPLETED", "2 2 2");
  });

  test("scaling after the promotion starts no canaries again", async () => {
    const web = await waiting({ updateDelayMs: 5_000 });
    await web.steer("promote");
    await web.cluster.do(web.cluster.user.scale("web", 4));
    await web.until("COMPLETED", "2 2 2 2");
  });
});

describe("a service that cannot have canaries is refused", () => {
  test.each<[Partial<SimServiceOptions>, string]>([
    [{ volume: "rows", replicas: 1 }, "would start a second task that writes to the volume rows: remove the label"],
    [{ volume: "rows-{{.Task.Slot}}" }, "writes to the volume rows-1"],
    [{ mode: "global", hostPort: 80 }, "this global service uses the host port 80"],
    [{ mode: "replicated-job" }, "needs the mode replicated or global"],
    [{ labels: { "skep.canary": "10%" } }, 'must be a whole number from 1 to 1000, not "10%"'],
    [{ labels: { "skep.canary.promote-after": "5m" } }, "needs the label skep.canary"],
  ])("%j", (options, words) => expect(running(options)).rejects.toThrow(words));

  test("and so is an update that would cut off the old tasks", async () => {
    const web = await running({ networks: ["back"], ports: [8080] });
    const refused = (to: (spec: ServiceSpec) => ServiceSpec) => expect(web.change(to)).rejects;
    const { endpoint } = serviceSpec({ name: "web", ports: [8081] });
    await refused((spec) => ({ ...spec, endpoint })).toThrow("changes the published ports");
    await refused((spec) => ({ ...spec, endpoint: { mode: EndpointMode.DNSRR, ports: [] } })).toThrow("endpoint mode");
    await refused(({ task, ...spec }) => ({ ...spec, task: task && { ...task, networks: [] } })).toThrow(
      "network back",
    );
    expect(web.service().lastRevision).toBe(1);
  });

  test("and an update that drops an alias of the old tasks", async () => {
    const web = await running({ networks: ["back"] });
    const withAlias = (alias: string, forceUpdate: number) =>
      web.change(({ task, ...spec }) => ({
        ...spec,
        task: task && { ...task, forceUpdate, networks: task.networks.map((each) => ({ ...each, aliases: [alias] })) },
      }));
    await withAlias("shop", 0);
    await expect(withAlias("store", 1)).rejects.toThrow("drops the network alias shop");
    await withAlias("shop", 1);
    expect(web.service().updateStatus?.canary).toBeDefined();
  });
});

// R-425†: `service pause` stops an update until `service resume`, a rollback, or an update that replaces tasks.
describe("R-425 pause and resume", () => {
  const slow = { labels: {}, updateDelayMs: 3_000 };

  test("a pause of an update lasts across a new leader, a redeploy and scaling", async () => {
    const web = await running(slow);
    await web.deploy("app:2");
    await web.steer("pause");
    await web.steer("pause");
    await web.until("PAUSED", "1 1 2");
    await web.cluster.restartManager();
    await web.deploy("app:2");
    await web.cluster.do(web.cluster.user.scale("web", 4));
    await web.until("PAUSED", "1 1 2 2");
    await web.stays("1 1 2 2");
    expect(web.convergence()).toMatchObject({ State: "waiting", Reason: "update-paused" });
    await web.steer("resume");
    await web.steer("resume");
    await web.until("COMPLETED", "2 2 2 2");
    await expect(web.steer("pause")).rejects.toThrow("service web has no update to pause");
    await expect(web.steer("resume")).rejects.toThrow("service web has no paused update");
  });

  test("a pause stops a rollback", async () => {
    const web = await running({ labels: {} });
    await web.deploy("app:2");
    await web.until("COMPLETED", "2 2 2");
    await web.cluster.do(web.cluster.user.rollback("web"));
    await web.steer("pause");
    await web.until("ROLLBACK_PAUSED", "1 2 2");
    await web.stays("1 2 2");
    await web.steer("resume");
    await web.until("ROLLBACK_COMPLETED", "1 1 1");
  });

  test("resume continues an update that a failure has paused", async () => {
    const web = await running(slow);
    await web.deploy("app:2");
    await web.until("UPDATING", "1 1 2");
    const { host = "", containerId = "" } = web.cluster.running("web").find(({ image }) => image === "app:2") ?? {};
    web.cluster.host(host).engine.killProcess(containerId);
    await web.until("PAUSED", "1 1 2");
    await web.steer("resume");
    await web.until("COMPLETED", "2 2 2");
  });

  test("resume does not promote canaries", async () => {
    const web = await waiting();
    await expect(web.steer("resume")).rejects.toThrow("are waiting for 'skep service promote web'");
    await web.steer("pause");
    await web.steer("resume");
    await web.stays("1 1 1 2");
  });
});
