// `system restore TARGET` through the real API, with a restic in memory and a node that only reads the state.

import { expect, test } from "vitest";
import { Api, type BackupRestores, type RestoreOptions } from "../../../src/api/index.ts";
import { systemClock } from "../../../src/base/host/index.ts";
import { SwarmError, silentLog, silentMetrics, singleChunk } from "../../../src/base/index.ts";
import { runCli } from "../../../src/cli/index.ts";
import { unmetConstraints } from "../../../src/manager/backups/recovery/constraints.ts";
import { secretWarnings } from "../../../src/manager/backups/recovery/secrets.ts";
import { managerRepository, type SnapshotFacts, stateRepositoryName } from "../../../src/model/index.ts";
import { MemoryRestic } from "../../../src/restic/index.ts";
import { FakeNode } from "../../api/fixture.ts";
import { aNode, aService, memoryStore, putService } from "../../support/memory.ts";
import { apiTransport } from "../support/cluster.ts";
import { type FakeIoOptions, fakeIo } from "../support/io.ts";

const url = "s3:https://s3.example.com/acme";
const key = `SKEPKEY-1-${"k".repeat(43)}`;
const unlockKey = `SWMKEY-1-${"A".repeat(43)}`;
const keys = "export AWS_ACCESS_KEY_ID=id\r\nAWS_SECRET_ACCESS_KEY='hidden'";

async function restore(
  flags: string,
  options: Partial<FakeIoOptions> & {
    readonly isLocked?: boolean;
    readonly isWorker?: boolean;
    readonly isReadOnly?: boolean;
  } = {},
) {
  const { signal } = new AbortController();
  const restic = new MemoryRestic();
  const repository = managerRepository({ url, env: {} }, stateRepositoryName, key);
  await restic.create(repository, signal);
  for (const number of [1, 2]) {
    const facts = { kind: "state", timeMs: Date.UTC(2026, 10, number), generation: 1, number, isUnconfirmed: false };
    await restic.saveStream(repository, singleChunk(Buffer.from(`day ${number}`)), facts as SnapshotFacts, { signal });
  }
  const methods = new Set<string>();
  restic.storage.before = (method) => void methods.add(method);
  const { store, writer } = memoryStore();
  await writer.update((tx) => {
    for (const id of ["h1", "h2"]) tx.put("node", aNode({ id, labels: { zone: "a", disk: id === "h2" ? "ssd" : "" } }));
    const constraints = ["node.labels.disk == ssd", "node.labels.zone==a", "node.hostname==h2", "node.role==worker"];
    putService(tx, aService({ id: "db", name: "db", constraints }));
  });
  let state = "";
  const node = Object.assign(new FakeNode(), {
    state: () => ({ ...new FakeNode().state(), local: options.isWorker ? "active" : "inactive", manager: "no" }),
    isStranded: () => true,
    parts: {
      recovery: {
        unmetConstraints: (id: string) => unmetConstraints(store, id),
        secretWarnings: () => secretWarnings(store),
      } as BackupRestores,
      claimCheck: {
        async replaceOriginal() {
          if (options.isReadOnly) throw new SwarmError("PermissionDenied", "access denied");
          state += ", replacing";
        },
        async resumeBackups() {
          state += ", resuming";
        },
      },
    },
    restore: async (given: RestoreOptions, backup: AsyncIterable<Uint8Array>) => {
      if (options.isLocked && given.unlockKey !== unlockKey)
        throw new SwarmError("FailedPrecondition", "it needs its unlock key", { code: "needs-unlock-key" });
      for await (const bytes of backup) state += Buffer.from(bytes).toString();
      if (given.isDrill) state += " as a drill";
      return "h1";
    },
  });
  const absent = () => Promise.reject(new SwarmError("Unavailable", "not in this test"));
  const api = new Api(
    { version: "0.1.0" },
    {
      node,
      restic,
      engine: { address: "none", fetch: absent },
      clock: systemClock,
      log: silentLog,
      metrics: silentMetrics,
      interfaces: () => [{ name: "eth0", addresses: ["10.0.0.1"] }],
      status: absent,
      newId: () => "request",
      insight: absent,
    },
  );
  const files = { "keys.env": keys, "recovery.key": `${key}\n`, "unlock.key": unlockKey, ...options.files };
  const io = fakeIo({ ...options, files, transport: apiTransport(api, { kind: "local" }) });
  const exit = await runCli(`system restore ${flags}`.split(" "), io);
  return { exit, out: io.out(), err: io.err(), state, methods: [...methods] };
}

const target = `${url} --env-file keys.env`;

test("takes the newest state, only reads the target, and names the next steps", async () => {
  const { exit, out, state, methods } = await restore(`${target} --recovery-key-file recovery.key`);
  expect([exit, state, methods]).toEqual([0, "day 2", ["snapshots", "readStream"]]);
  expect(out.split("\n").filter((line) => line.includes("# for"))).toEqual([
    "     a node with node.hostname==h2    # for db, previously on h2",
    "     skep node update --label-add disk=ssd NODE    # for db, previously on h2",
  ]);
  expect(out).toMatch(
    /from 2026-11-02T00:00:00Z.*skep backup restore --all.*skep backup init s3:\S+ --env-file keys\.env/s,
  );
  expect(out).toMatch(
    /surviving worker.*asks for confirmation before it takes over the target.*DNS records.*skep access create/s,
  );
  expect(out).not.toMatch(/SKEPKEY|hidden/);
});

test.each([
  ["the environment", "", { env: { SKEP_RECOVERY_KEY: key } }],
  ["the env file", "", { files: { "keys.env": `${keys}\nSKEP_RECOVERY_KEY=${key}` } }],
  ["standard input", "", { stdin: `${key}\n` }],
  ["--key-file", " --key-file recovery.key", {}],
])("reads the recovery key from %s", async (_, flags, options) => {
  expect(await restore(target + flags, options)).toMatchObject({ exit: 0, state: "day 2" });
});

test("takes an older state with --at", async () => {
  expect(await restore(`${target} --at 2026-11-01T12:00:00Z`, { stdin: key })).toMatchObject({ state: "day 1" });
});

test.each([
  ["standard input", "--recovery-key-file recovery.key", unlockKey],
  ["--key-file", "--key-file unlock.key", key],
])("reads the unlock key of a locked swarm from %s", async (_, flags, stdin) => {
  expect(await restore(`${target} ${flags}`, { stdin, isLocked: true })).toMatchObject({ exit: 0, state: "day 2" });
});

test.each([
  ["no recovery key", target, "", "--recovery-key-file"],
  ["another recovery key", target, `SKEPKEY-1-${"x".repeat(43)}`, "recovery key"],
  ["no keys for the bucket", url, key, "needs AWS_ACCESS_KEY_ID"],
  ["another folder", `${url}/other --env-file keys.env`, key, "other"],
  ["a time before the first backup", `${target} --at 2026-01-01`, key, "the oldest snapshot of the swarm's state"],
  ["a target's flag for a file", "unlock.key --at 1h", "", "--at only applies when restoring from a backup target"],
])("refuses %s, and restores nothing", async (_, flags, stdin, reason) => {
  expect(await restore(flags, { stdin })).toMatchObject({ exit: 1, err: expect.stringContaining(reason), state: "" });
});

test("a plain restore names --drill, and a drill does not advise to resume the backups", async () => {
  expect((await restore(target, { stdin: key })).err).toContain("--drill");
  const { state, out } = await restore(`${target} --drill`, { stdin: key });
  expect(state).toBe("day 2 as a drill");
  expect(out).not.toMatch(/backup init|swarm leave|DNS/);
});

test("a drill warns of the real secrets first, and a user at a terminal can say no", async () => {
  const answer = (stdin: string) =>
    restore(`${target} --drill --recovery-key-file recovery.key`, { stdin, hasKeyboard: true });
  expect(await answer("n")).toMatchObject({ exit: 1, state: "", err: expect.stringContaining("real secrets") });
  expect(await answer("y")).toMatchObject({ exit: 0, state: "day 2 as a drill" });
});

test.each([
  [" --replace", {}, 0, "day 2, replacing, resuming"],
  ["", { isWorker: true }, 0, "day 2, replacing, resuming"],
  [" --replace", { isReadOnly: true }, 1, "day 2"],
  ["", { isWorker: true, isReadOnly: true }, 0, "day 2"],
  [" --replace --drill", {}, 1, ""],
])("a restore%s with %j exits with %i, and leaves the state '%s'", async (flags, options, exit, state) => {
  const result = await restore(target + flags, { stdin: key, ...options });
  expect(result).toMatchObject({ exit, state });
  expect(result.err.includes("access denied")).toBe("isReadOnly" in options);
});
