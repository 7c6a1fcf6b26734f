// Runs on a test host, in the directory that it is given. It interrupts each operation on a real pool before each of its
// changes in turn, lets a new instance recover, and compares the files. Prints the number of crashes of each operation.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import childProcess, { execFileSync } from "node:child_process";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { openLog } from "../../../src/base/host/index.ts";
import { StandbySnapshot } from "../../../src/gen/skep/v1/transfer.ts";
import { formerPointsKeptMs } from "../../../src/model/index.ts";
import { HostPools, HostVolumeFiles } from "../../../src/worker/host/index.ts";

const [root = "", ...names] = process.argv.slice(2);
const log = openLog({ level: "error", format: "text" });
const { signal } = new AbortController();
const sh = (script: string): string => execFileSync("bash", ["-ec", script], { cwd: root, encoding: "utf8" }).trim();

/** The changes that the running instance may still make. After that, none of its calls has an effect or ends. */
const life = new AsyncLocalStorage<{ left: number; readonly die: () => void }>();
function intercept(
  owner: object,
  methods: readonly string[],
  whenDead: () => unknown,
  counts: (args: unknown[]) => boolean = () => true,
) {
  for (const name of methods) {
    const real = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
    Reflect.set(owner, name, (...args: unknown[]) => {
      const own = life.getStore();
      if (!own || (own.left -= Number(counts(args))) >= 0) return real(...args);
      own.die();
      return whenDead();
    });
  }
}
const fail = () => assert.fail("crashed");
const isNoNote = (args: unknown[]): boolean => !String(args[0]).includes("/notes");
intercept(fs.promises, ["rename", "symlink", "rm", "rmdir", "mkdir"], () => new Promise(() => {}), isNoNote);
intercept(fs, ["renameSync", "symlinkSync", "unlinkSync"], fail);
intercept(childProcess, ["spawn"], fail, (args) =>
  /btrfs|mount\.sh|pool\.img|-delete|--archive|promoted/.test(String(args[1])),
);
syncBuiltinESMExports();

const path = `${root}/volume/_data`;
const move =
  (pool: string, keepsPoints = false) =>
  async (pools: HostPools) => {
    await pools.copy({ id: "rows", path, pool, moveId: "m" }, signal, 1e9);
    await pools.switch("rows", () => Promise.resolve(), signal, keepsPoints);
    await pools.discard("rows", "m");
  };
const open = () =>
  HostPools.open(`${root}/pools`, new HostVolumeFiles(`${root}/notes`, () => Promise.reject(new Error())), log);
const filesAt = (directory: string): string =>
  sh(`[ ! -d ${directory} ] || { cd ${directory}/; find . -printf '%p %y %m %U\\n' | sort; cat a d/b; }`);
const fill = (directory: string, text: string): string => {
  sh(`mkdir -p ${directory}/d; cd ${directory}; echo ${text} | tee a d/b; chown 33 . a; chmod 750 .`);
  return filesAt(directory);
};
const old = fill("old", "old");
const restored = fill("restored", "restored");

const snapshot = StandbySnapshot.fromPartial({ epoch: 1, sequence: 1, members: [{ id: "rows" }] });
const promote = (pools: HostPools) =>
  pools.promote({
    id: "p",
    pool: "shop",
    snapshot,
    members: [{ id: "rows", path, aside: { id: "aside", path: `${root}/aside` } }],
  });

interface Operation {
  readonly prepare?: (pools: HostPools) => Promise<unknown>;
  readonly run: (pools: HostPools) => Promise<unknown>;
  /** Adds what a script had done when the crash ended it. */
  readonly afterCrash?: () => void;
  readonly check: (pools: HostPools) => unknown;
}

const operations: Record<string, Operation> = {
  in: { run: move("shop"), check: () => assert.equal(filesAt(path), old) },
  out: {
    prepare: (pools) => pools.takePoint("shop", "deploy", (take) => take()),
    run: move("", true),
    async check(pools) {
      assert.equal(filesAt(path), old);
      await pools.expireFormer(Date.now() + formerPointsKeptMs - 3_600_000);
      const [point] = (await pools.status("rows", true))?.points ?? [];
      assert.equal(await pools.withPoint("rows", point?.id ?? "", async (saved) => filesAt(saved)), old);
      await pools.expireFormer(Date.now() + formerPointsKeptMs);
    },
  },
  restore: {
    async run(pools) {
      await pools.stage("rows", `${root}/restored`, "r", signal);
      await pools.install("rows", "r", { id: "aside", path: `${root}/aside` });
    },
    check: () =>
      assert.deepEqual([filesAt(path), filesAt("aside")], filesAt(path) === old ? [old, ""] : [restored, old]),
  },
  promote: {
    async prepare(pools) {
      const copy = pools.standbys.of("shop") ?? assert.fail();
      sh(`cp -a restored/. ${path}/`);
      await copy.exclusively(async () => {
        const snapshots = [{ ...snapshot, uuid: await copy.take("1-1") }];
        await copy.store({ id: "s", epoch: 1, isReceiving: true, snapshots });
      }, signal);
      sh(`cp -a old/. ${path}/`);
    },
    run: promote,
    async check(pools) {
      const files = () => [filesAt(path), filesAt("aside")];
      if (filesAt(path) === old) {
        assert.deepEqual(files(), [old, ""]);
        await promote(pools);
      }
      assert.deepEqual(files(), [restored, old]);
    },
  },
  remove: {
    run: (pools) => pools.whileRemovable("rows", () => fs.promises.rmdir(`${root}/volume`)),
    check: () => assert.equal(filesAt(path), fs.existsSync(`${root}/volume`) ? old : ""),
  },
};

operations["promoteHalfway"] = {
  ...(operations["promote"] ?? assert.fail()),
  afterCrash() {
    const isDecided = "grep -q promotion pools/shop/pool.json && cd pools/shop/mnt && [ -e promoted/p ]";
    sh(`if ${isDecided}; then mkdir retired; mv live retired/p; fi`);
  },
};

for (const name of names) {
  const { prepare, run, afterCrash, check } = operations[name] ?? assert.fail(name);
  for (let left = 0; ; left++) {
    sh(
      "! mountpoint -q pools/shop/mnt || umount pools/shop/mnt; rm -rf pools volume aside notes; mkdir volume; cp -a old volume/_data",
    );
    const first = await open();
    if (name !== "in") await move("shop")(first);
    await prepare?.(first);
    const { promise: died, resolve } = Promise.withResolvers<"crashed">();
    const running = life.run({ left, die: () => resolve("crashed") }, () => run(first));
    const hasCrashed = (await Promise.race([died, running])) === "crashed";
    running.catch(() => undefined);
    first.close();
    afterCrash?.();
    // Every other crash is one of the whole host.
    if (left % 2 === 0) sh("! mountpoint -q pools/shop/mnt || umount pools/shop/mnt");
    const second = await open();
    for (const id of ["rows", "aside"]) await second.repair(id);
    await second.ready;
    await check(second);
    second.close();
    assert.equal(sh("ls volume 2>/dev/null | grep -vx _data || :"), "", `remains after ${left} changes of ${name}`);
    assert.equal(
      fs.existsSync(`${root}/pools/shop/pool.img`),
      second.members.length > 0,
      `the pool after ${left} changes of ${name}`,
    );
    if (hasCrashed) continue;
    console.log(name, left);
    break;
  }
}
