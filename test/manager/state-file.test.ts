import { beforeEach, describe, expect, test } from "vitest";
import { silentLog, silentMetrics, wallTime } from "../../src/base/index.ts";
import { sealerFor } from "../../src/daemon/keys/index.ts";
import { sha256 } from "../../src/daemon/storage/digest.ts";
import { BackupHeader } from "../../src/gen/skep/v1/backup.ts";
import { Erasure } from "../../src/gen/skep/v1/erasure.ts";
import { Image } from "../../src/gen/skep/v1/images.ts";
import { Cluster, TaskState } from "../../src/gen/skep/v1/objects.ts";
import { NodeRole } from "../../src/gen/skep/v1/specs.ts";
import { HomeCopyState, Volume } from "../../src/gen/skep/v1/volume.ts";
import { makeBackup, type ReadBackup, readBackup, restoredNodeId, restoredSnapshot } from "../../src/manager/index.ts";
import { decodeBackupFile, encodeBackupFile, type Frame } from "../../src/manager/state-file/file.ts";
import type { BackupSnapshot } from "../../src/model/index.ts";
import { noopSealer, RaftMember, type Sealer, seedMember } from "../../src/raft/index.ts";
import { entryChangesMax } from "../../src/store/entry.ts";
import { newestLevel, Store, tableNames } from "../../src/store/index.ts";
import { SeededRandom, SimDisk, VirtualClock } from "../simulator/index.ts";
import { listed, staleOn } from "../support/copies.ts";
import { aNode, aService, aTask, type MemoryStore, memoryStore, putService } from "../support/memory.ts";

const unlockKey = new Uint8Array(32).fill(9);
const clock = new VirtualClock();
const first = {
  nodeId: "m1",
  nowMs: 9_000,
  raftId: 77,
  joinTokens: undefined,
  ingressId: "ingress",
  addr: "10.9.9.9:2377",
  certificate: { fingerprint: "new", notAfter: wallTime(1_000) },
};
let memory: MemoryStore;

beforeEach(async () => {
  memory = memoryStore(new VirtualClock(), 3);
  await memory.writer.update((tx) => {
    const rootCa = { certificate: "root", key: "the root's key", digest: "", joinTokens: undefined };
    tx.put("cluster", { ...Cluster.fromPartial({ id: "swarm", rootCa }), removedRaftIds: [5] });
    for (const raftId of [1, 2, 3]) {
      const spec = { desiredRole: NodeRole.MANAGER };
      const manager = { raftId, addr: `10.0.0.${raftId}:2377` };
      tx.put("node", aNode({ id: `m${raftId}`, node: { role: NodeRole.MANAGER, spec, manager } }));
    }
    tx.put("node", aNode({ id: "w1" }));
    putService(tx, aService({ id: "web", name: "web" }));
    for (let slot = 1; slot <= 3; slot += 1) {
      tx.put("task", aTask({ id: `t${slot}`, serviceId: "web", slot, nodeId: "w1", state: "RUNNING" }));
    }
  });
});

async function backup(sealer?: Sealer, store = memory.store): Promise<Buffer> {
  const options = { nodeId: "m1", skepVersion: "0.1.0", nowMs: 5_000 };
  const modules = { store, newDigest: sha256, sealer, nextTurn: setImmediate };
  const pieces: Uint8Array[] = [];
  for await (const piece of makeBackup(options, modules)) pieces.push(piece);
  return Buffer.concat(pieces);
}

/** Delivers the bytes in pieces of this size. */
async function* arriving(bytes: Uint8Array, pieceBytes = 1_000): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
}

function read(bytes: Uint8Array, options: { sealer?: Sealer; pieceBytes?: number } = {}): Promise<ReadBackup> {
  return readBackup(arriving(bytes, options.pieceBytes), { clock, newDigest: sha256, sealer: options.sealer });
}

async function restored(bytes: Uint8Array, manager: Parameters<typeof restoredSnapshot>[1] = first): Promise<Store> {
  const store = new Store({}, { clock, metrics: silentMetrics, log: { propose: () => Promise.resolve() } });
  const chunks = await restoredSnapshot(await read(bytes), manager);
  await store.restore(asAsync(chunks));
  return store;
}

async function* asAsync<T>(items: Iterable<T>): AsyncGenerator<T> {
  yield* items;
}

function rowsOf(store: Store): unknown {
  return Object.fromEntries(tableNames.map((name) => [name, [...store.table(name).all()]]));
}

describe("a backup", () => {
  test.each([1, 7, 1_000, 1_000_000])(
    "restores every row unchanged, in any chunk size (%i bytes)",
    async (pieceBytes) => {
      const { header, store } = await read(await backup(), { pieceBytes });
      expect(rowsOf(store)).toEqual(rowsOf(memory.store));
      expect(header).toMatchObject({
        clusterId: "swarm",
        nodeId: "m1",
        sealed: false,
        revision: memory.store.version,
      });
      expect(header.members.map(({ raftId, addr }) => `${raftId} ${addr}`)).toEqual([
        "1 10.0.0.1:2377",
        "2 10.0.0.2:2377",
        "3 10.0.0.3:2377",
      ]);
    },
  );

  test("is a consistent snapshot despite concurrent writes, and yields after every chunk", async () => {
    await memory.writer.update((tx) => {
      for (let slot = 1; slot <= 1_500; slot += 1) tx.put("task", aTask({ id: `many${slot}`, serviceId: "web", slot }));
    });
    const before = rowsOf(memory.store);
    let turns = 0;
    const nextTurn = (fn: () => void): void => {
      turns += 1;
      void memory.writer.update((tx) => tx.delete("task", `many${turns}`)).then(fn);
    };
    const options = { nodeId: "m1", skepVersion: "0.1.0", nowMs: 5_000 };
    const pieces: Uint8Array[] = [];
    for await (const piece of makeBackup(options, {
      store: memory.store,
      newDigest: sha256,
      sealer: undefined,
      nextTurn,
    })) {
      pieces.push(piece);
    }
    expect(turns).toBeGreaterThan(3);
    expect(rowsOf((await read(Buffer.concat(pieces))).store)).toEqual(before);
    expect(rowsOf(memory.store)).not.toEqual(before);
  });

  test("of a manager without state is refused before the first byte", () => {
    const { store } = memoryStore();
    const modules = { store, newDigest: sha256, sealer: undefined, nextTurn: setImmediate };
    expect(() => makeBackup({ nodeId: "m1", skepVersion: "0", nowMs: 0 }, modules)).toThrow(
      /has not received the swarm's state/,
    );
  });
});

describe("a backup is refused", () => {
  test("when any bit is flipped", async () => {
    const bytes = await backup();
    for (let at = 0; at < bytes.length; at += 1) {
      const flipped = Buffer.from(bytes);
      flipped[at] = (flipped[at] ?? 0) ^ (1 << (at % 8));
      await expect(read(flipped), `byte ${at}`).rejects.toThrow(/^(this is not a Skep backup|the backup )/);
    }
  });

  test("when it is truncated anywhere", async () => {
    const bytes = await backup();
    for (let length = 0; length < bytes.length; length += 1) {
      const expectedError =
        length < 20
          ? /^this is not a Skep backup file: /
          : /^the backup ends at byte \d+ and is incomplete: use a complete/;
      await expect(read(bytes.subarray(0, length)), `${length} bytes`).rejects.toThrow(expectedError);
    }
  });

  const rows: readonly [title: string, change: (bytes: Buffer) => Buffer, expectedError: RegExp][] = [
    ["when something follows it", (bytes) => Buffer.concat([bytes, bytes]), /there is data after its end/],
    [
      "when it is not a backup",
      () => Buffer.from("PK\u0003\u0004 a zip file\n"),
      /^this is not a Skep backup file: create a backup with 'skep system backup'/,
    ],
    ["when it has no line end at all", () => Buffer.alloc(1 << 20), /^this is not a Skep backup/],
    [
      "when a newer Skep wrote it, and names that version",
      (bytes) => Buffer.concat([Buffer.from("skep-backup 2 3.1.4\n"), bytes.subarray(20)]),
      /^the backup has format 2, but this version of Skep supports formats up to 1: Skep 3.1.4 or newer is needed$/,
    ],
  ];
  test.each(rows)("%s", async (_title, change, expectedError) => {
    await expect(read(change(await backup()))).rejects.toThrow(expectedError);
  });
});

describe("a backup of a locked swarm", () => {
  const sealer = (key = unlockKey): Sealer => sealerFor("backup", key);

  test("can be read with the unlock key", async () => {
    const { store } = await read(await backup(sealer()), { sealer: sealer() });
    expect(rowsOf(store)).toEqual(rowsOf(memory.store));
  });

  test("shows nothing secret without it", async () => {
    expect((await backup()).includes("the root's key")).toBe(true);
    const sealed = await backup(sealer());
    expect(sealed.includes("the root's key")).toBe(false);
    await expect(read(sealed)).rejects.toThrow(/^the backup is encrypted: restoring it needs its unlock key/);
    await expect(read(sealed, { sealer: sealer(new Uint8Array(32)) })).rejects.toThrow(
      /^the backup could not be unlocked: invalid key provided$/,
    );
  });
});

test("parts of a sealed backup cannot be left out, moved or put under another header without the key", async () => {
  const sealer = sealerFor("backup", unlockKey);
  const frames: Frame[] = [];
  for await (const frame of decodeBackupFile(arriving(await backup(sealer)), sha256)) frames.push(frame);
  const [header, ...parts] = frames;
  if (!header || header.kind !== "header") throw new Error("a header");
  const other = { ...BackupHeader.decode(header.payload), nodeId: "m2" };
  const changed: readonly Frame[][] = [
    frames.slice(0, -1),
    [header, ...parts.slice(1)],
    [header, ...[...parts].reverse()],
    [header, ...parts, ...parts.slice(-1)],
    [{ kind: "header", payload: BackupHeader.encode(other).finish() }, ...parts],
  ];
  for (const each of changed) {
    const pieces: Uint8Array[] = [];
    for await (const piece of encodeBackupFile(asAsync(each), sha256)) pieces.push(piece);
    await expect(read(Buffer.concat(pieces), { sealer })).rejects.toThrow(/were not encrypted together/);
  }
});

describe("the restored swarm", () => {
  test("has one manager with a new raft id and certificate, and the former managers are workers whose raft ids are retired", async () => {
    const store = await restored(await backup());
    const nodes = [...store.table("node").all()].map(({ id, role, spec, manager, certificate }) => {
      return [id, role, spec?.desiredRole, manager?.raftId, certificate?.fingerprint];
    });
    expect(nodes).toEqual([
      ["m1", NodeRole.MANAGER, NodeRole.MANAGER, 77, "new"],
      ["m2", NodeRole.WORKER, NodeRole.WORKER, undefined, undefined],
      ["m3", NodeRole.WORKER, NodeRole.WORKER, undefined, undefined],
      ["w1", NodeRole.WORKER, NodeRole.WORKER, undefined, undefined],
    ]);
    expect(store.cluster?.removedRaftIds).toEqual([5, 1, 2, 3]);
  });

  test("has services and tasks exactly as they were", async () => {
    const store = await restored(await backup());
    for (const name of ["service", "revision", "task", "network"] as const) {
      expect([...store.table(name).all()]).toEqual([...memory.store.table(name).all()]);
    }
  });

  test("has the homes of volumes marked as uncertain, and no move that would overwrite newer data", async () => {
    const row = {
      ...Volume.fromPartial({ id: "data", home: "w1", move: { id: "move", to: "m3" } }),
      copies: staleOn("m2"),
    };
    await memory.writer.update((tx) => tx.put("volume", row));
    const kept = (await restored(await backup())).table("volume").get("data");
    expect([kept?.home, listed(kept).stale, kept?.isUnverified, kept?.move]).toEqual(["w1", ["m2"], true, undefined]);
  });

  test.each(["m1", "w1"])("claims no copy of an image, because the backup has no layers (on %s)", async (nodeId) => {
    const image = { id: "web", isReady: true, backupSnapshot: "saved", holders: ["m1", "m2"], faults: { m3: "full" } };
    await memory.writer.update((tx) => tx.put("image", Image.fromPartial(image)));
    const kept = (await restored(await backup(), { ...first, nodeId })).table("image").get("web");
    expect([kept?.holders, kept?.faults, kept?.isReady, kept?.backupSnapshot]).toEqual([[], {}, true, "saved"]);
  });

  test("may have more volumes and images than fit in one transaction", async () => {
    const count = entryChangesMax + 1;
    for (let at = 0; at < count; at += 1) {
      await memory.writer.update((tx) => {
        tx.put("volume", Volume.fromPartial({ id: `data${at}`, home: "w1" }));
        tx.put("image", Image.fromPartial({ id: `image${at}`, holders: ["m1"] }));
      });
    }
    const store = await restored(await backup());
    expect([...store.table("volume").all()].filter(({ isUnverified }) => isUnverified)).toHaveLength(count);
    expect([...store.table("image").all()].filter(({ holders }) => holders.length === 0)).toHaveLength(count);
  });

  test("continues no erasure, whose name a later stack may have", async () => {
    await memory.writer.update((tx) => tx.put("erasure", Erasure.fromPartial({ id: "shop" })));
    expect((await restored(await backup())).table("erasure").size).toBe(0);
  });

  test("makes no backups until a user resumes them", async () => {
    const cluster = Cluster.fromPartial({ ...memory.store.cluster, backups: { target: "/mnt/backups" } });
    await memory.writer.update((tx) => tx.put("cluster", cluster));
    expect((await restored(await backup())).cluster?.backups).toEqual({ ...cluster.backups, isSuspended: true });
  });

  test("says in its journal that it was restored", async () => {
    const events = [...(await restored(await backup())).table("journalEvent").all()];
    expect(events).toMatchObject([
      { kind: "restore", firstMs: clock.now(), message: expect.stringMatching(/restored from a backup of \d{4}-/) },
    ]);
  });

  test("continues at a version far above any version written after the backup", async () => {
    expect((await restored(await backup())).version).toBeGreaterThan(memory.store.version + 999_999_999);
  });

  test("starts as a raft cluster of one member", async () => {
    const disk = new SimDisk();
    const chunks = await restoredSnapshot(await read(await backup()), first);
    await seedMember({ id: first.raftId, directory: "raft" }, { disk, sealer: noopSealer, log: silentLog }, chunks);
    for (const life of [1, 2]) {
      const store = new Store(
        {},
        { clock, metrics: silentMetrics, log: { propose: (data, term) => member.propose(data, term) } },
      );
      const virtualClock = new VirtualClock();
      const member = new RaftMember(
        { id: first.raftId, directory: "raft", bootstrap: false },
        {
          disk,
          sealer: noopSealer,
          clock: virtualClock,
          random: new SeededRandom(life),
          log: silentLog,
          metrics: silentMetrics,
          nextTurn: (fn: () => void) => void virtualClock.after(0, fn),
          stateMachine: {
            apply: (entry) => store.apply(entry),
            snapshot: () => store.snapshot(),
            restore: (from) => store.restore(from),
          },
        },
      );
      let term = 0;
      member.onLeadership((change) => (term = change.leading ? change.term : 0));
      await virtualClock.finish(member.start(), 60_000, "the start");
      await virtualClock.runUntil(() => term > 0, 10_000, "leadership");
      const writer = store.lead(term);
      await virtualClock.finish(
        writer.update((tx) => tx.put("node", aNode({ id: `new${life}` }))),
        10_000,
        "a write",
      );
      expect(store.table("task").size).toBe(3);
      expect(store.table("node").size).toBe(4 + life);
      await virtualClock.finish(member.stop(), 10_000, "the stop");
    }
  });
});

describe("a restore on a host that was a worker", () => {
  const worker = { ...first, nodeId: "w1" };
  const at = (id: string, hostname: string, addr: string) => aNode({ id, hostname, node: { status: { addr } } });

  test.each([
    ["its name and address", "h2", "10.0.1.2", [], "w1"],
    ["its name and a new address", "h2", "10.9.9.9", [], "w1"],
    ["its name, its address and also the manager's", "h2", "10.0.0.1", ["10.0.1.2"], "w1"],
    ["a worker's name and only the manager's address", "h2", "10.0.0.1", [], "m1"],
    ["a new name and a worker's address", "new", "10.0.1.2", [], "m1"],
    ["a name of two nodes, and the address of one", "debian", "10.0.1.4", [], "w3"],
    ["a name of two nodes, and a new address", "debian", "10.9.9.9", [], "m1"],
  ])("finds the node for a host with %s", async (_, hostname, addr, more, id) => {
    await memory.writer.update((tx) => {
      tx.put("node", at("w1", "h2", "10.0.1.2"));
      tx.put("node", at("w2", "debian", "10.0.1.3"));
      tx.put("node", at("w3", "debian", "10.0.1.4"));
    });
    const host = { hostname, advertiseAddr: `${addr}:2377`, addresses: [addr, ...more] };
    expect(restoredNodeId(await read(await backup()), host)).toBe(id);
  });

  test("makes that node the manager, removes the lost manager, and counts no task as failed", async () => {
    const store = await restored(await backup(), worker);
    const nodes = [...store.table("node").all()].map(({ id, manager }) => `${id} ${manager?.raftId}`);
    expect(nodes).toEqual(["m2 undefined", "m3 undefined", "w1 77"]);
    expect(store.cluster?.removedNodes.map(({ nodeId }) => nodeId)).toEqual(["m1"]);
    expect([...store.table("task").all()].map(({ status }) => status?.state)).toEqual(
      Array(3).fill(TaskState.ORPHANED),
    );
  });

  const { PRESENT, MISSING } = HomeCopyState;
  test.each([
    ["its own data", "w1", undefined, ["w1", [], PRESENT]],
    ["its own data with a later snapshot", "w1", { hostname: "w1", timeMs: 6_000 }, ["w1", [], PRESENT]],
    ["data that had moved to it", "w1", { hostname: "m1", timeMs: 4_000 }, ["w1", [], PRESENT]],
    ["data that moved to the manager later", "w1", { hostname: "m1", timeMs: 6_000 }, ["m1", ["w1"], MISSING]],
    ["data that moved to another node later", "w1", { hostname: "m2", timeMs: 6_000 }, ["m2", ["w1"], undefined]],
    ["the manager's data", "m1", undefined, ["m1", [], MISSING]],
  ])("knows the home of %s", async (_, home, last, expected) => {
    await memory.writer.update((tx) => tx.put("volume", Volume.fromPartial({ id: "data", home, copy: { mark: "a" } })));
    const lastSnapshot = async () => last as BackupSnapshot | undefined;
    const row = (await restored(await backup(), { ...worker, lastSnapshot })).table("volume").get("data");
    expect([row?.home, listed(row).stale, row?.copy?.state]).toEqual(expected);
  });
});

test("a drill from a backup of an older level keeps its mark, and a plain restore drops the mark", async () => {
  await memory.writer.update((tx) => tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, level: 3 })));
  const drill = await read(await backup());
  await restoredSnapshot(drill, first, true);
  expect(drill.store.cluster).toMatchObject({ isDrill: true, level: newestLevel });
  expect((await restored(await backup(undefined, drill.store))).cluster?.isDrill).toBeUndefined();
});
