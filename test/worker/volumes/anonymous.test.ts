// What a node keeps of the anonymous volumes of removed containers, and for how long.

import { expect, test } from "vitest";
import { silentLog, silentMetrics, sleep, wallTime } from "../../../src/base/index.ts";
import type { Container, Engine, EngineVolume } from "../../../src/engine/index.ts";
import type { CopyUsage } from "../../../src/gen/skep/v1/copies.ts";
import { containerLabels } from "../../../src/worker/container/names.ts";
import { AnonymousKeeper } from "../../../src/worker/volumes/anonymous/keeper.ts";
import { anonymousCopiesMax, surplusCopies } from "../../../src/worker/volumes/anonymous/surplus.ts";
import { VirtualClock } from "../../simulator/index.ts";
import { anAssignment, theNode } from "../support.ts";

const dayMs = 24 * 3_600_000;

/** A node whose volumes each have one text for their files. */
function aNode() {
  const clock = new VirtualClock();
  const host = { jumpMs: 0, isFull: false, freeBytes: 0, measureMs: 0 };
  const volumes = new Map<string, EngineVolume>();
  const contents = new Map<string, { readonly text: string; readonly usage: CopyUsage }>();
  const containers = new Map<string, Container>();
  const add = (name: string, labels = {}): void =>
    void volumes.set(name, {
      name,
      labels,
      driver: "local",
      options: {},
      mountpoint: name,
      createdAt: "",
      containers: [],
    });
  const engine: Partial<Engine> = {
    inspect: async (id) => containers.get(id),
    describeVolumes: async (_, name) => [...volumes.values()].filter((each) => (name ?? each.name) === each.name),
    volumes: async (wanted) =>
      [...volumes.values()]
        .filter(({ labels }) =>
          Object.entries(wanted).every(([key, value]) => labels[key] === (value || (labels[key] ?? ""))),
        )
        .map(({ name }) => name),
    createVolume: async (name, labels) => add(name, labels),
    removeVolume: async (name) => void volumes.delete(name),
  };
  const now = (): number => clock.now() + host.jumpMs;
  const keeper = new AnonymousKeeper({
    engine: engine as Engine,
    clock: { now, monotonic: () => clock.monotonic(), after: (ms, fn) => clock.after(ms, fn) },
    log: silentLog,
    metrics: silentMetrics,
    files: {
      look: async (path) => ({ isEmpty: !contents.has(path), isShared: false }),
      measure: async (path, signal) => {
        if (host.measureMs > 0) await sleep(clock, host.measureMs, signal).catch(() => {});
        return signal.aborted ? { bytes: 0, files: 0, isPartial: true } : contents.get(path)?.usage;
      },
    },
    volumeFiles: {
      setAsideWithLinks: async ({ name }, aside) =>
        void contents.set(aside.name, contents.get(name) ?? expect.unreachable()),
      room: async () => ({ bytes: host.freeBytes, files: 0 }),
      removeLinks: async ({ name }) => void contents.delete(name),
      merge: async ({ name }) => contents.delete(name),
      async setAside(volume, aside) {
        const content = contents.get(volume.name);
        if (host.isFull || content === undefined) throw new Error("no space left on device");
        if (contents.has(aside.name)) throw new Error("directory not empty");
        contents.set(aside.name, content);
        contents.delete(volume.name);
      },
    },
  });
  const { signal } = new AbortController();
  void keeper.run(signal);
  return {
    clock,
    host,
    volumes,
    add,
    keeper,
    contents,
    /** A task has run, and last wrote `usedMs` after its creation. A negative time is that of the image's files. */
    async ran(text: string, { bytes = 100, usedMs = 1_000 } = {}): Promise<void> {
      const createdMs = now();
      await clock.advance(Math.max(1_000, usedMs));
      const lastWrite = wallTime(createdMs + usedMs);
      const lastChange = wallTime(createdMs + Math.max(1, usedMs));
      add(text);
      contents.set(text, { text, usage: { bytes, files: 1, isPartial: false, lastWrite, lastChange } });
      containers.set(text, {
        id: text,
        name: text,
        image: "",
        ports: [],
        endpoints: [],
        labels: containerLabels(anAssignment(), theNode),
        state: { kind: "exited", exitCode: 0, oomKilled: false, error: "" },
        anonymous: {
          mounts: [{ name: text, path: "/data", directory: text, isNested: false, isKept: false, isDeclared: true }],
          createdMs,
          startedMs: createdMs + 500,
        },
      });
    },
    async remove(text: string, isRun = false): Promise<void> {
      await keeper.setAside(text, signal, { isRun });
      volumes.delete(text);
    },
    kept: () => [...volumes.keys()].map((name) => contents.get(name)?.text ?? name),
  };
}

test("a copy stays for 7 days, also if the wall clock jumps, and a volume that was restored from it stays", async () => {
  const node = aNode();
  await node.ran("rows");
  await node.remove("rows");
  const [copy] = node.volumes.values();
  node.add("restored.skep-aside-1", copy?.labels);
  node.host.jumpMs = 30 * dayMs;
  await node.clock.advance(7 * dayMs - 60_000);
  expect(node.kept()).toEqual(["rows", "restored.skep-aside-1"]);
  await node.clock.advance(3_600_000);
  expect(node.kept()).toEqual(["restored.skep-aside-1"]);
});

test("a volume that has only the image's files is not kept", async () => {
  const node = aNode();
  await node.ran("image", { usedMs: -dayMs });
  await node.remove("image");
  expect(node.kept()).toEqual([]);
});

test.for([
  ["larger", { bytes: 101 }],
  ["in use for longer", { usedMs: 60_000 }],
] as const)("a crash loop does not push out a copy that is %s", async ([, real]) => {
  const node = aNode();
  for (const text of ["first", "rows", ...Array.from({ length: 20 }, (_, at) => `loop${at}`)]) {
    await node.ran(text, text === "rows" ? real : {});
    await node.remove(text);
  }
  expect(node.kept()).toEqual(["first", "rows", "loop19"]);
});

test("a failure keeps the container's volume, and the next try uses the same copy", async () => {
  const node = aNode();
  await node.ran("rows");
  node.host.isFull = true;
  await expect(node.remove("rows")).rejects.toThrow("no space");
  await node.clock.advance(5_000);
  node.host.isFull = false;
  await node.remove("rows");
  expect(node.kept()).toEqual(["rows"]);
});

test("a node with too many copies drops those that were in use for the shortest time", () => {
  const copies = Array.from({ length: anonymousCopiesMax + 1 }, (_, at) => ({
    name: `copy${at}`,
    group: `service${at}`,
    bytes: 1,
    lastWriteMs: at,
    usedMs: at === 7 ? 1 : 2,
  }));
  expect(surplusCopies(copies).map(({ name }) => name)).toEqual(["copy7"]);
});

test.each([
  [1, 0, ["import"]],
  [10, 40, ["import"]],
  [10, 39, []],
])("a run that wrote %i GiB, with %i GiB free, leaves %j", async (written, free, kept) => {
  const node = aNode();
  node.host.freeBytes = free * 2 ** 30;
  await node.ran("import", { bytes: written * 2 ** 30 });
  await node.remove("import", true);
  expect(node.kept()).toEqual(kept);
});

test.each([
  ["its own", anAssignment().id, 1],
  ["another task's", "other", 0],
])("whether a run sets %s overlay aside", async (_, taskId, count) => {
  const node = aNode();
  const upper = `skep-run.${taskId}.0.upper`;
  await node.ran("overlay");
  await node.ran(upper);
  Object.assign(node.volumes.get("overlay") ?? {}, { options: { o: `lowerdir=/a,upperdir=/v/${upper}/_data` } });
  await node.remove("overlay", true);
  expect([...node.volumes.keys()].filter((name) => name.includes("skep-aside"))).toHaveLength(count);
});

test.each([false, true])(
  "a stopped container keeps links, which never become a second copy (takeover: %s)",
  async (isTaken) => {
    const node = aNode();
    const { signal } = new AbortController();
    await node.ran("photo");
    await node.keeper.setAside("photo", signal, { stays: true });
    expect(node.contents.size).toBe(2);
    node.add("named");
    if (isTaken) await node.keeper.takeOver("photo", node.volumes.get("named") ?? expect.unreachable(), signal);
    await node.remove("photo");
    expect(node.kept().filter((text) => text === "photo")).toHaveLength(isTaken ? 0 : 1);
  },
);

test.each([
  { files: 0, measureMs: 3_000, hasFiles: false },
  { files: 1, measureMs: 3_000, hasFiles: true },
  { files: 0, measureMs: 60_000, hasFiles: true },
])("a busy node that counts $files files in $measureMs ms says $hasFiles", async ({ files, measureMs, hasFiles }) => {
  const { clock, host, keeper, contents } = aNode();
  host.measureMs = measureMs;
  contents.set("html", { text: "", usage: { bytes: 0, files, isPartial: false } });
  const answer = keeper.hasFiles("html", new AbortController().signal);
  await clock.advance(40_000);
  expect(await answer).toBe(hasFiles);
});
