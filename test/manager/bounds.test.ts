// What protects data is never dropped for room, and a list that is cut counts the rest. The cases that need a whole
// cluster are in test/cli/bounds.test.ts.

import { describe, expect, test } from "vitest";
import { SwarmEvents } from "../../src/api/events/log.ts";
import { type Log, listSomeClauses, silentLog, wallTime } from "../../src/base/index.ts";
import { plain } from "../../src/cli/colour.ts";
import { explanationText } from "../../src/cli/explain/explain-text.ts";
import type { Problem } from "../../src/docker/index.ts";
import { problemsOfVolume } from "../../src/docker/volumes/problems.ts";
import { VolumeCopy } from "../../src/gen/skep/v1/copies.ts";
import { Cluster, NodeState, TaskState } from "../../src/gen/skep/v1/objects.ts";
import { Project } from "../../src/gen/skep/v1/projects.ts";
import { Release } from "../../src/gen/skep/v1/releases.ts";
import { type DeepPartial, type Mount, MountType, PortConfig } from "../../src/gen/skep/v1/specs.ts";
import { Volume } from "../../src/gen/skep/v1/volume.ts";
import { withCurrentFiles, withSentFiles } from "../../src/manager/control/projects/files.ts";
import { evictedProjects, forgetRemovedStacks } from "../../src/manager/control/projects/removed.ts";
import { fitted, recordBytesMax, recordBytesOf } from "../../src/manager/control/projects/room.ts";
import { recordSpec } from "../../src/manager/control/projects/services.ts";
import { ExternalVolumeReaper } from "../../src/manager/control/projects/volume-reaper.ts";
import { withVolumes } from "../../src/manager/control/projects/volumes.ts";
import { removeService } from "../../src/manager/control/services/remove.ts";
import { leftDirectoriesOf } from "../../src/manager/control/volumes/mounted-directories.ts";
import { unsavedPaths } from "../../src/manager/insight/backups/checkouts.ts";
import { diskPressureWarnings } from "../../src/manager/insight/disk-waits.ts";
import { explain } from "../../src/manager/insight/explain/explain.ts";
import { closedPortHints, listensElsewhere } from "../../src/manager/insight/networks/closed-ports.ts";
import { encryptionRemedies, pathKinds } from "../../src/manager/insight/networks/paths.ts";
import { encodeProblem } from "../../src/manager/insight/problems/tracker.ts";
import { keptFileWarnings } from "../../src/manager/insight/project-files.ts";
import { ProblemLooks } from "../../src/manager/journal/problems.ts";
import { subjects } from "../../src/manager/journal/subjects.ts";
import { Histories } from "../../src/manager/usage/histories.ts";
import { hostnamesForBackup } from "../../src/manager/volumes/transfer/index.ts";
import { requireWholeBackup } from "../../src/manager/volumes/transfer/whole-volume.ts";
import { migrationConflicts } from "../../src/migration/insight/index.ts";
import { reportedConflicts } from "../../src/migration/worker/conflicts.ts";
import {
  defaultsLabel,
  labelWarnings,
  type NodeCopies,
  stackLabel,
  type Unanswered,
  unreadTraefikLabels,
} from "../../src/model/index.ts";
import {
  consentsAfter,
  isExternalVolume,
  keptHostnameOf,
  projectOf,
  rowsWithAnonymousPaths,
} from "../../src/store/index.ts";
import { closedPorts } from "../../src/worker/listeners/sockets.ts";
import { drained, Fixture } from "../sim/exemptions/rows.ts";
import { aCluster, aNode, aService, aServiceSpec, aTask, memoryStore, putService } from "../support/memory.ts";
import { controlled } from "./control/support.ts";

const names = (count: number, prefix: string) => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const serviceOf = (w: Fixture) => w.store.table("service").get("web") ?? expect.unreachable();

function recordingLog() {
  const warnings: unknown[] = [];
  const log: Log = { ...silentLog, warn: (_, fields) => void warnings.push(fields) };
  return { log, warnings };
}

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

describe("a full record", () => {
  const stackService = (name: string, mounts: DeepPartial<Mount>[] = []) => {
    const annotations = { name, labels: { [stackLabel]: "shop" } };
    return aService({ id: name, name, spec: { annotations, task: { container: { mounts } } } });
  };
  const longNames = (count: number) => names(count, "v").map((name) => name.padEnd(253, "x"));

  async function remove(fields: DeepPartial<Project>) {
    const { log, warnings } = recordingLog();
    const { store, writer, control, request } = await controlled(log);
    await writer.update((tx) => putService(tx, stackService("shop_db")));
    await writer.update((tx) => tx.put("project", Project.fromPartial({ id: "shop", ...fields } as never)));
    await control.services.remove(request(), "shop_db");
    expect(store.table("service").size).toBe(0);
    return { project: projectOf(store, "shop"), warnings };
  }

  test.each([
    [999, []],
    [1_000, [{ service: "shop_db", forgotten: "service s0" }]],
  ])("with %i removed services names the one that it drops", async (count, expected) => {
    const { project, warnings } = await remove({ removedServices: names(count, "s").map((name) => ({ name })) });
    expect([warnings, project.removedServices.at(-1)?.name]).toEqual([expected, "shop_db"]);
  });

  test("of almost 1 MiB blocks no removal, and keeps its external volumes", async () => {
    const externalVolumes = longNames(4_095);
    const { project, warnings } = await remove({ externalVolumes });
    expect(project.externalVolumes).toEqual(externalVolumes);
    expect(warnings).toEqual([{ service: "shop_db", forgotten: "service shop_db" }]);
  });

  test("drops removed services before the oldest hostnames", () => {
    const hostnames = names(100, "shop_db.").map((replica) => ({ replica, hostname: "3545369b0be7" }));
    const stored = Project.fromPartial({ externalVolumes: longNames(3_065) });
    const wanted = Project.fromPartial({ ...stored, hostnames, removedServices: [{ name: "shop_db" }] });
    const { project, forgotten } = fitted(stored, wanted);
    expect(recordBytesOf(project)).toBeLessThanOrEqual(recordBytesMax);
    expect(project.hostnames.at(-1)).toEqual(hostnames.at(-1));
    expect([forgotten[0], forgotten.at(-1)]).toEqual(["hostname shop_db.0=3545369b0be7", "service shop_db"]);
    expect(forgotten.length - 1 + project.hostnames.length).toBe(100);
  });

  test("refuses a further external volume, but neither a known one nor a rollback", async () => {
    const { store, writer } = memoryStore();
    const externalVolumes = longNames(2_072);
    await writer.update((tx) => tx.put("project", Project.fromPartial({ id: "shop", externalVolumes })));
    const mount =
      (source = "", isRollback = false) =>
      () => {
        const { spec } = stackService("shop_db", [{ type: MountType.VOLUME, source, target: "/data" }]);
        store.dryRun((tx) => recordSpec(tx, { after: spec, isRollback }, 0));
      };
    expect(mount(externalVolumes[0])).not.toThrow();
    expect(mount("short")).not.toThrow();
    expect(mount("n".repeat(253))).toThrow("stack shop has used too many external volumes");
    expect(mount("n".repeat(253), true)).not.toThrow();
  });

  test("of 1 MiB forgets the external volumes that nothing has, so that its name is usable again", async () => {
    const swarm = await controlled();
    const { store, writer, clock, control, request } = swarm;
    const kept = ["homed", "mounted", "on-a-node", "slot-{{.Task.Slot}}"];
    await writer.update((tx) => {
      putService(tx, stackService("shop_db", [{ type: MountType.VOLUME, source: "mounted", target: "/data" }]));
      tx.put("volume", Volume.fromPartial({ id: "homed", home: "w1" }));
    });
    const externalVolumes = [...kept, "gone-{{.Task.Slot}}", ...longNames(4_094)];
    await writer.update((tx) => tx.put("project", Project.fromPartial({ id: "shop", externalVolumes })));
    const mounts = [{ type: MountType.VOLUME, source: "n".repeat(253), target: "/data" }];
    const create = () => {
      const { spec } = stackService("shop_web");
      return control.services.create(request(), {
        ...spec,
        task: aServiceSpec({ spec: { task: { container: { image: "a", mounts } } } }).task,
      });
    };
    await expect(create()).rejects.toThrow("too many external volumes");

    const copies = ["on-a-node", "slot-2"].map((name) => VolumeCopy.fromPartial({ name }));
    let other: NodeCopies = { node: aNode(), unanswered: { message: "it is down" } as Unanswered };
    const volumes = { list: async () => [{ node: aNode(), copies }, other] };
    const over = new AbortController();
    const running = new ExternalVolumeReaper({ ...swarm, volumes }).run(over.signal).catch(() => undefined);
    await clock.advance(130_000);
    expect(projectOf(store, "shop").externalVolumes).toEqual(externalVolumes);
    other = { node: aNode(), copies: [] };
    await clock.advance(60_000);
    expect(projectOf(store, "shop").externalVolumes).toEqual(kept);
    await create();
    over.abort();
    await running;
  });

  test("shares no transaction with another, once its stack is removed", async () => {
    const { store, writer } = memoryStore();
    const fields = { externalVolumes: longNames(3_000), hadDefaults: true };
    for (const id of ["a", "b"]) await writer.update((tx) => tx.put("project", Project.fromPartial({ id, ...fields })));
    for (const left of [1, 0]) {
      await writer.update((tx) => forgetRemovedStacks(tx).forEach((write) => write(tx)));
      expect(forgetRemovedStacks(store)).toHaveLength(left);
    }
  });

  test("keeps the consent of every mount, and drops those that no service has", async () => {
    const { store } = await Fixture.start();
    const consented = (source: string) => ({ source, files: "v1", replaceChanged: "once" });
    const paths = names(201, "/srv/d");
    const { spec } = stackService("shop_db", paths.map(consented));
    const project = Project.fromPartial({ id: "shop", consents: [consented("/srv/gone")] });
    expect(consentsAfter(store, project, { after: spec }).map(({ source }) => source)).toEqual(paths);
  });
});

test("a removal is refused while the swarm refuses 15,000 certificates, and changes nothing", async () => {
  const { store, writer, clock, control, request } = await controlled();
  const removedNodes = names(15_000, "n").map((nodeId) => ({ nodeId, until: wallTime(clock.now() + 1_000) }));
  await writer.update((tx) => tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, removedNodes })));
  const { version } = store;
  await expect(control.nodes.remove(request(), "w1", true)).rejects.toThrow("15000 removed nodes");
  expect(store.version).toBe(version);
  await clock.advance(1_000);
  await control.nodes.remove(request(), "w1", true);
  expect(store.cluster?.removedNodes).toMatchObject([{ nodeId: "w1" }]);
});

test("the project and the directories that are forgotten for room are named", () => {
  memoryStore().store.dryRun((tx) => {
    for (const id of names(1_001, "p")) tx.put("project", Project.fromPartial({ id, externalVolumes: ["rows"] }));
    expect(evictedProjects(tx)).toEqual([{ project: "p1000", isValued: true }]);
    for (const id of names(1_000, "s")) tx.put("leftFolders", { id, meta: undefined, targets: {} });
    const mounts = [{ type: MountType.BIND, source: "/srv/d", target: "/srv/d" }];
    const annotations = { name: "db", labels: { [stackLabel]: "shop" } };
    const built = aService({ replicas: 1, spec: { annotations, task: { container: { mounts } } } });
    putService(tx, built);
    expect(removeService(tx, built.service)).toEqual(["directories of s999"]);
  });
});

test("a backup logs the hostnames that it leaves out", async () => {
  const w = await Fixture.start();
  const byService = Object.fromEntries(names(33, "s").map((key) => [key, "3545369b0be7"]));
  await w.volume({ restoredHostnames: { byService } });
  const { log, warnings } = recordingLog();
  expect(hostnamesForBackup("data", "n1", { store: w.store, log })?.split(";")).toHaveLength(32);
  expect(warnings).toEqual([{ volume: "data", hostnames: "s9=3545369b0be7" }]);
});

test("a volume keeps the anonymous paths of every service, and its refusal counts those of removed ones", async () => {
  const w = await Fixture.start();
  await w.service("web");
  const pathsOf = (service: string, count: number) =>
    names(count, `/data/${service}`).map((path) => ({ service, path }));
  await w.volume({ anonymous: [...pathsOf("web", 32), ...pathsOf("gone", 33)] });
  expect(() => requireWholeBackup(w.store, "data")).toThrow("The same applies to at least 32 more paths.");
  const mounts = [{ type: MountType.VOLUME, source: "data", target: "/data" }];
  const status = { state: TaskState.RUNNING, container: { anonymousVolumes: { paths: ["/data/db0"] } } };
  const [row] = w.store.dryRun((tx) => {
    putService(tx, aService({ id: "db", spec: { task: { container: { mounts } } } }));
    return rowsWithAnonymousPaths(tx, aTask({ serviceId: "db", nodeId: "n1", task: { status } }));
  });
  expect(row?.anonymous).toMatchObject([...pathsOf("web", 32), ...pathsOf("gone", 33).slice(1), ...pathsOf("db", 1)]);
});

test("a project's path beyond the limit of its backup has that reason", () => {
  const mounts = names(201, "/srv/shop/d").map((source) => ({
    type: MountType.BIND,
    source,
    target: source,
    readOnly: true,
  }));
  const annotations = { name: "shop_web", labels: { [stackLabel]: "shop" } };
  memoryStore().store.dryRun((tx) => {
    const cluster = aCluster();
    tx.put("cluster", Cluster.fromPartial({ ...cluster, backups: {} } as never));
    tx.put("project", Project.fromPartial({ id: "shop", declared: { source: { directory: "/srv/shop" } } }));
    putService(tx, aService({ spec: { annotations, task: { container: { mounts } } } }));
    expect(unsavedPaths(tx, [])).toMatchObject([{ Reason: expect.stringContaining("at most 200 mounted paths") }]);
  });
});

test("a manager warns once of a reader of events that falls behind", async () => {
  const { log, warnings } = recordingLog();
  const { control, writer, clock } = await controlled();
  const reader = new SwarmEvents({ control, clock, log }).read(new AbortController().signal);
  const first = reader.next();
  for (const batch of names(101, "b"))
    await writer.update((tx) => {
      for (const id of names(100, `${batch}-`)) tx.put("node", aNode({ id }));
    });
  await first;
  await expect.poll(() => warnings).toEqual([{ waiting: 10_000 }]);
  await reader.return();
});

test("usage histories report once that they are full", () => {
  const counts: number[] = [];
  const histories = new Histories(2, 1, (count) => counts.push(count));
  const sample = { NanoCPUs: 0, MemoryBytes: 0, RxBytesPerSecond: 0, TxBytesPerSecond: 0 };
  for (const [tick, count] of [2, 5, 6, 1, 3].entries())
    Array.from(histories.record(tick, new Map(names(count, "s").map((id) => [id, sample])), () => true));
  expect(counts).toEqual([3, 1]);
});

test("the journal warns once that it does not follow all problems", () => {
  const { log, warnings } = recordingLog();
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

  test("closed ports of one task, which still counts as listening elsewhere", async () => {
    const ports = Array.from({ length: 11 }, (_, at) => PortConfig.fromPartial({ targetPort: at + 1 }));
    const closed = closedPorts(ports, { tcp: " 0: 00000000:0BB8 00000000:0000 0A ", udp: "" });
    const status = { state: TaskState.RUNNING, container: { closedPorts: closed } };
    const task = aTask({ serviceId: "web", task: { status } });
    const built = aService({ id: "web", spec: { endpoint: { ports } } });
    memoryStore().store.dryRun((tx) => {
      putService(tx, built);
      expect(closedPortHints(tx, built.service, [task])[0]).toContain("7/tcp, 8/tcp, and 3 more. The program listens");
      expect(listensElsewhere(tx, task)).toBe(true);
    });
  });

  test("conflicts on one node", () => {
    const conflictsOf = (count: number) => reportedConflicts(new Map(names(count, "s").map((name) => [name, name])));
    expect(conflictsOf(500).at(-1)?.service).toBe("s499");
    expect(conflictsOf(530).slice(499)).toMatchObject([{ message: expect.stringMatching(/s499, .* and 11 more/) }]);
  });

  test("stale copies", () => {
    const Stale = names(5, "h").map((Hostname) => ({ Node: { Hostname }, LastWrite: "" }));
    const record = { Name: "data", Services: ["db"], Home: { Hostname: "home", State: "down" }, Stale };
    const [problem] = problemsOfVolume(record as never, { nowMs: undefined, hasSnapshot: false, leftBehind: [] });
    expect(problem?.WouldHelp).toContain("'skep volume inspect data' to choose from 2 more stale copies");
  });

  test("remedies", () => {
    const found = { id: "p", kind: "k", severity: "warning", message: "", remedies: ["a"], partOf: undefined } as const;
    const problem = encodeProblem({ ...found, object: { Type: "swarm", ID: "", Name: "" } }, names(10, "fix"), 0);
    expect(problem.Remedies.slice(6)).toEqual(["fix6", "one of 3 more fixes that are not shown"]);
  });

  test("nodes that cannot encrypt", async () => {
    const { store, writer } = memoryStore();
    const hosts = names(7, "192.0.2.");
    const warnings = { texts: hosts, causes: hosts.map((lostPeer) => ({ lostPeer })) };
    const cluster = aCluster();
    await writer.update((tx) => {
      tx.put("cluster", { ...cluster, spec: cluster.spec && { ...cluster.spec, trafficEncryption: "always" } });
      for (const [at, dataPathAddr] of hosts.entries()) {
        const description = { hostname: `h${at}`, overlay: { dataPathAddr, warnings } };
        tx.put("node", aNode({ id: `h${at}`, node: { description } }));
      }
      tx.put("node", aNode({ id: "own", node: { description: { overlay: { wireguardKey: "key", warnings } } } }));
    });
    const node = store.table("node").get("own") ?? expect.unreachable();
    const remedies = encryptionRemedies(node, { view: store, managers: new Map(), nowMs: 0 });
    expect(remedies.slice(5)).toEqual(["do the same on h5, h6"]);
  });

  test.each([
    [31, false],
    [32, true],
  ])("%i peers with unencrypted traffic", async (count, isCut) => {
    const { store, writer } = memoryStore();
    const hosts = names(count, "192.0.2.");
    await writer.update((tx) => {
      for (const dataPathAddr of hosts)
        tx.put("node", aNode({ id: dataPathAddr, node: { description: { overlay: { dataPathAddr } } } }));
      tx.put("node", aNode({ id: "own", node: { description: { overlay: { readable: { hosts } } } } }));
    });
    const node = store.table("node").get("own") ?? expect.unreachable();
    const found = pathKinds["traffic-readable"].find(node, { view: store, managers: new Map(), nowMs: 0 });
    expect(found?.message.endsWith("each reports at most 32.")).toBe(isCut);
  });

  test.each([
    [20, "Release 1 of shop converged."],
    [21, "Release 1 of shop converged. Only 20 of its 21 changed services are named."],
  ])("%i services in the journal entry of a release", (count, message) => {
    const row = Release.fromPartial({ stack: "shop", number: 1, result: "converged", changed: names(count, "s") });
    expect([...(subjects["release"]?.describe(row, [], memoryStore().store) ?? [])]).toMatchObject([{ message }]);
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
