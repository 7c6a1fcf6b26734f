// What protects data is never dropped for room, and a list that is cut counts the rest. The cases that need a whole
// cluster are in test/cli/bounds.test.ts.

import { describe, expect, test } from "vitest";
import { type Log, listSomeClauses, silentLog } from "../../src/base/index.js";
import { plain } from "../../src/cli/colour.js";
import { explanationText } from "../../src/cli/explain/explain-text.js";
import type { Problem } from "../../src/docker/index.js";
import { Cluster, NodeState, TaskState } from "../../src/gen/skep/v1/objects.js";
import { Project } from "../../src/gen/skep/v1/projects.js";
import { type DeepPartial, type Mount, MountType } from "../../src/gen/skep/v1/specs.js";
import { withCurrentFiles, withSentFiles } from "../../src/manager/control/projects/files.js";
import { withVolumes } from "../../src/manager/control/projects/volumes.js";
import { removeService } from "../../src/manager/control/services/remove.js";
import { leftDirectoriesOf } from "../../src/manager/control/volumes/mounted-directories.js";
import { diskPressureWarnings } from "../../src/manager/insight/disk-waits.js";
import { explain } from "../../src/manager/insight/explain/explain.js";
import { closedPortHints } from "../../src/manager/insight/networks/closed-ports.js";
import { keptFileWarnings } from "../../src/manager/insight/project-files.js";
import { ProblemLooks } from "../../src/manager/journal/problems.js";
import { migrationConflicts } from "../../src/migration/insight/index.js";
import { defaultsLabel, labelWarnings, stackLabel, unreadTraefikLabels } from "../../src/model/index.js";
import { isExternalVolume, keptHostnameOf } from "../../src/store/index.js";
import { drained, Fixture } from "../sim/exemptions/rows.js";
import { aCluster, aNode, aService, aServiceSpec, aTask, memoryStore, putService } from "../support/memory.js";

const names = (count: number, prefix: string) => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const serviceOf = (w: Fixture) => w.store.table("service").get("web") ?? expect.unreachable();

describe("a project's record", () => {
  async function afterRemoval(mounts: DeepPartial<Mount>[], replicas: number) {
    const { store, writer } = memoryStore();
    const annotations = { name: "shop_db", labels: { [stackLabel]: "shop", [defaultsLabel]: "compose" } };
    const built = aService({
      id: "db",
      name: "shop_db",
      replicas,
      spec: { annotations, task: { container: { mounts } } },
    });
    const tasks = names(replicas, "c").map((containerId, at) => {
      const status = { state: TaskState.RUNNING, container: { containerId } };
      return aTask({ serviceId: "db", slot: at + 1, nodeId: "n1", task: { status } });
    });
    await writer.update((tx) => {
      putService(tx, built);
      for (const task of tasks) tx.put("task", task);
    });
    await writer.update((tx) => removeService(tx, built.service));
    return { store, tasks };
  }

  test("has every directory of a removed service", async () => {
    const mounts = names(100, "/srv/d").map((source) => ({ type: MountType.BIND, source, target: source }));
    const { store } = await afterRemoval(mounts, 1);
    expect(leftDirectoriesOf(store, "shop", [])).toHaveLength(100);
  });

  test("has the hostname of every removed replica", async () => {
    const { store, tasks } = await afterRemoval([{ type: MountType.VOLUME, source: "data", target: "/data" }], 201);
    expect(tasks.map((task) => keptHostnameOf(store, task))).toEqual(names(201, "c"));
  });

  test("has every volume that was ever external", () => {
    const project = withVolumes(withVolumes(Project.fromPartial({}), [], ["a"]), [], names(2_000, "v"));
    expect(isExternalVolume(project, "a")).toBe(true);
  });

  test("has the current and the newest files of 1,000 paths after several failed deploys", () => {
    const paths = names(1_000, "/srv/d");
    const all = (version: string) => new Map(paths.map((path) => [path, version]));
    let project = withCurrentFiles(Project.fromPartial({}), all("good"), 1);
    for (const version of ["bad", "worse", "new"]) project = withSentFiles(project, all(version), 1);
    expect(project.files.map(({ path, version }) => `${path} ${version}`)).toEqual(
      paths.flatMap((path) => [`${path} good`, `${path} new`]),
    );
  });
});

test("the journal warns once that it does not follow all problems", () => {
  const warnings: unknown[] = [];
  const log: Log = { ...silentLog, warn: (_, fields) => void warnings.push(fields) };
  const looks = new ProblemLooks(log);
  const { store } = memoryStore();
  const look = (count: number) => {
    const problems = names(count, "p").map((ID) => ({ ID, Severity: "warning" }) as Problem);
    for (let again = 0; again < 3; again++) looks.next(store, problems, 0);
    return warnings.splice(0);
  };
  expect([look(500), look(503), look(504), look(1), look(501)]).toEqual([[], [{ count: 3 }], [], [], [{ count: 1 }]]);
});

describe("a list counts the rest of its", () => {
  test("closed ports and file conflicts", async () => {
    const w = await Fixture.start();
    await w.service("web");
    for (let slot = 1; slot <= 5; slot++) {
      const container = { closedPorts: { ports: [`${slot}/tcp`] }, keptFiles: { paths: [`f${slot}`], count: 1 } };
      await w.task(`web${slot}`, { slot, status: { state: TaskState.RUNNING, container } });
    }
    expect(closedPortHints(w.store, serviceOf(w)).slice(3)).toEqual([expect.stringMatching(/^2 more groups of tasks/)]);
    expect(keptFileWarnings(w.store, serviceOf(w)).slice(3)).toEqual([expect.stringMatching(/^2 more conflicts/)]);
  });

  test("conflicts with Docker's swarm", async () => {
    const { store, writer } = memoryStore();
    const conflicts = names(13, "s").map((service) => ({ service, message: service }));
    await writer.update((tx) => {
      tx.put("cluster", Cluster.fromPartial({ ...aCluster(), moveIn: {} }));
      tx.put("node", aNode({ node: { description: { dockerSwarm: { conflicts } } } }));
    });
    expect(migrationConflicts(store).slice(10)).toEqual(["3 more conflicts are not shown."]);
  });

  test("nodes with a nearly full disk", async () => {
    const w = await Fixture.start();
    await w.service("web");
    for (const [at, nodeId] of names(23, "h").entries()) {
      await w.node(nodeId, {}, { status: { state: NodeState.READY, diskPressure: { message: "it is full" } } });
      await w.task(`web${at}`, { slot: at + 1, nodeId });
    }
    expect(diskPressureWarnings(w.store, serviceOf(w)).slice(20)).toEqual([expect.stringMatching(/^3 more nodes/)]);
  });

  test("nodes with network warnings", async () => {
    const w = await Fixture.start();
    await w.network("net");
    await w.service("web", { networks: ["net"] });
    for (const [at, id] of names(12, "h").entries()) {
      await w.node(id, {}, { description: { hostname: id, overlay: { warnings: { texts: ["a path is lost"] } } } });
      await w.address(at + 2, "node", id);
    }
    const text = explanationText(explain(w.store, "web", 0), plain);
    expect(text).toContain("… and 2 more nodes have network warnings.");
  });

  test("reasons why nodes have no task", async () => {
    const w = await Fixture.start();
    await w.service("web", { mode: "global", constraints: ["node.hostname==other"] });
    for (const id of names(20, "h")) await w.node(id);
    const { Lacking } = explain(w.store, "web", 0);
    expect(Lacking.slice(20)).toMatchObject([{ Reason: "3 other reasons", NodeCount: 3 }]);
  });

  test("possible fixes", async () => {
    const w = await Fixture.start();
    await w.service("web");
    for (const id of names(8, "n")) await w.node(id, drained);
    await w.task("web1", { nodeId: "", status: { state: TaskState.PENDING, err: "no suitable node" } });
    expect(explain(w.store, "web", 0).WouldHelp.slice(4)).toEqual(["one of 4 more fixes that are not shown"]);
  });

  test("clauses", () => {
    expect([2, 3].map((max) => listSomeClauses(["a", "b", "c"], max))).toEqual(["a; b; and 1 more", "a; b; c"]);
  });

  test("routes from Traefik's labels", () => {
    const rules = names(102, "h").map((name) => [`traefik.http.routers.${name}.rule`, `Host(\`${name}.test\`)`]);
    const labels = { ...Object.fromEntries(rules), "traefik.http.services.app.loadbalancer.server.port": "80" };
    const spec = aServiceSpec({ spec: { task: { container: { labels } } } });
    expect(unreadTraefikLabels(spec, () => [])).toContain("That leaves out 2 routes");
  });

  test("unknown labels", () => {
    const labels = Object.fromEntries(names(12, "skep.x").map((name) => [name, ""]));
    const spec = aServiceSpec({ spec: { annotations: { labels } } });
    expect(labelWarnings(spec).slice(10)).toEqual(["The same applies to 2 more labels."]);
  });
});
