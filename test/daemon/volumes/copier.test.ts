import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { systemClock } from "../../../src/base/host/index.ts";
import { SwarmError } from "../../../src/base/index.ts";
import { Quiesce, SendScope, TransferStep } from "../../../src/gen/skep/v1/transfer.ts";
import { openPipe } from "../../../src/rpc/services/pipe.ts";
import { needs } from "../../support/programs.ts";
import { sh, transferRig } from "../../support/transfers.ts";
import { makeSocket, makeTree, printTree, treePrograms } from "../../support/volume-tree.ts";

const move = { moveId: "m1", volume: "data", from: "a", to: "b" };
const staging = "data.skep-staging-m1";

async function rig(script = "echo new > file") {
  const made = await transferRig();
  const source = made.a.add("data", { labels: { team: "shop" } });
  sh(source, script);
  const copy = (isFinal: boolean, moveId = "m1") =>
    made.copier.copy({ ...move, moveId, isFinal }, () => {}, made.signal);
  const seen = { scopes: new Set<SendScope>(), isFresh: false };
  made.hooks.onOrder = (_node, { run, isFresh }) => {
    if (run) seen.scopes.add(run.scope);
    seen.isFresh ||= isFresh;
  };
  return { ...made, source, target: made.b.path("data"), copy, seen };
}

describe.skipIf(process.geteuid?.() !== 0)(...needs(treePrograms, "the copier, as root"), () => {
  test("keeps every attribute, and gives the copy the volume's name only in the final pass", async () => {
    const { b, source, target, copy, seen } = await rig(`${makeSocket} ${makeTree}`);
    const before = sh(source, printTree);
    await copy(false);
    expect([...b.all.keys()]).toEqual([staging]);
    await copy(true);
    expect(sh(target, printTree)).toBe(before);
    expect(sh(source, printTree)).toBe(before);
    expect([...b.all.values()]).toMatchObject([{ name: "data", labels: { team: "shop" } }]);
    expect(seen).toEqual({ scopes: new Set([SendScope.TREE]), isFresh: false });
  });

  const sameTimes = "touch -r ../stamp";
  const changes: [string, string][] = [
    [
      "a write that keeps size and time",
      `touch -r large ../stamp; echo x | dd of=large conv=notrunc status=none; ${sameTimes} large`,
    ],
    ["swapped folders whose files look alike", "mv x z; mv y x; mv z y"],
    ["removed and new entries", "rm -r d/deep fifo; mkdir -p new/er; echo n > new/er/f; ln -s f new/er/l"],
    [
      "entries of another type",
      "rm -r x absolute large; echo f > x; mkdir absolute; echo g > absolute/g; ln -s y large",
    ],
    ["changed attributes", "setfattr -x user.colour .; setfacl -b large; chown -h 9 absolute fifo; chmod 700 d"],
    ["a new hard link", "ln large y/large"],
    ["a new hole and a shorter file", "truncate -s 100M sparse; truncate -s 10 large"],
  ];
  const changeable = `${makeTree} mkdir x y; echo 1 > x/f; echo 2 > y/f; touch -r x/f y/f x y`;

  test.each([...changes, ["a file deep in unchanged folders", "echo more >> d/deep/other"]])(
    "a snapshot's pause copies %s",
    async (_title, change) => {
      const { a, source, jobs, signal } = await rig(changeable);
      const common = { ...move, isSnapshot: true, step: TransferStep.SNAPSHOT };
      await jobs.run("a", { ...common, step: TransferStep.PREPARE }, signal);
      await jobs.run("a", { ...common, pass: "p1" }, signal);
      sh(source, change);
      const { incomplete } = await jobs.run("a", { ...common, pass: "p2", base: "p1", quiesce: Quiesce.PAUSE }, signal);
      expect([incomplete, sh(join(a.path(staging), "../tree"), printTree)]).toEqual(["", sh(source, printTree)]);
    },
  );

  test.each(changes)("the final pass copies %s without starting again", async (_title, change) => {
    const { source, target, copy, seen } = await rig(changeable);
    await copy(false);
    sh(source, change);
    await copy(true);
    expect(sh(target, printTree)).toBe(sh(source, printTree));
    expect(seen.isFresh).toBe(false);
  });

  test("starts again with an empty copy when the verification fails", async () => {
    const { b, source, target, copy, seen } = await rig("echo 1 > a; ln a b");
    await copy(false);
    sh(source, "rm b; echo 2 > b");
    sh(b.path(staging), "echo stray > ../tree/stray");
    await copy(true);
    expect(sh(target, printTree)).toBe(sh(source, printTree));
    expect(seen.isFresh).toBe(true);
  });

  test("fails while a process keeps writing to the source", async () => {
    const { b, source, copy, hooks } = await rig();
    hooks.onOrder = (_node, { step }) => {
      if (step === TransferStep.DIGEST) sh(source, "echo more >> file");
    };
    await expect(copy(true)).rejects.toThrow("differs from the original");
    expect(b.all.has("data")).toBe(false);
  });

  test("writes nothing through a link in the staging copy", async () => {
    const { b, source, target, copy } = await rig();
    const outside = b.add("other");
    sh(source, `ln -s ${outside} way`);
    await copy(false);
    sh(source, "rm way; mkdir way; echo x > way/file");
    await copy(true);
    expect([readdirSync(outside), readdirSync(join(target, "way"))]).toEqual([[], ["file"]]);
  });

  test.each(["exited", undefined] as const)("sets an older copy aside (container: %s)", async (state) => {
    const { b, target, copy } = await rig();
    sh(b.add("data", { labels: { old: "1", "com.docker.stack.namespace": "s" } }), "echo old > file");
    if (state) b.use("data", state);
    await copy(true);
    const [aside, ...more] = [...b.all.values()].filter(({ name }) => name !== "data");
    expect([aside?.name, aside?.labels, more]).toEqual([
      expect.stringMatching(/^data\.skep-aside-\w+$/),
      { old: "1" },
      [],
    ]);
    expect([target, aside?.mountpoint ?? ""].map((path) => sh(path, "cat file"))).toEqual(["new\n", "old\n"]);
    expect(b.all.get("data")?.labels["team"]).toBe(state ? undefined : "shop");
  });

  test("a repeated final pass changes nothing, unless the source changed", async () => {
    const { b, source, target, copy } = await rig();
    await copy(true);
    await copy(true);
    expect([...b.all.keys()]).toEqual(["data"]);
    sh(source, "echo newer > file");
    await copy(true);
    expect([readFileSync(join(target, "file"), "utf8"), b.all.size]).toEqual(["newer\n", 2]);
  });

  test("continues a first pass that was interrupted", async () => {
    const { b, source, target, copy, copier, hooks } = await rig();
    const stop = new AbortController();
    hooks.onOrder = (_node, { step }) => {
      if (step === TransferStep.COMMIT) stop.abort();
    };
    await expect(copier.copy({ ...move, isFinal: false }, () => {}, stop.signal)).rejects.toThrow();
    hooks.onOrder = () => {};
    expect(existsSync(join(b.path(staging), "committed"))).toBe(false);
    sh(source, `touch -r file ../stamp; echo now > file; ${sameTimes} file`);
    await copy(true);
    expect(sh(target, "cat file")).toBe("now\n");
  });

  test("installs nothing for a deposed leader, or under a container that started meanwhile", async () => {
    const { b, target, copy, hooks, nodes } = await rig();
    sh(b.add("data"), "echo live > file");
    hooks.readIndex = () => Promise.reject(new SwarmError("Unavailable", "not the leader"));
    await expect(copy(true)).rejects.toThrow("not the leader");
    hooks.readIndex = async () => {};
    hooks.onOrder = (_node, { step }) => {
      if (step === TransferStep.INSTALL) queueMicrotask(() => nodes.b.jobs.sessionEnded());
    };
    await expect(copy(true)).rejects.toThrow("node b: it lost its connection to the leader");
    hooks.onOrder = (_node, { step }) => {
      if (step === TransferStep.INSTALL) b.use("data", "running");
    };
    await expect(copy(true)).rejects.toThrow("node b: container db.1 is using volume data");
    expect(sh(target, "cat file")).toBe("live\n");
  });

  test("refuses a volume that cannot move, with the node and the reason", async () => {
    const { a, b, copy } = await rig();
    a.use("data", "running");
    await expect(copy(true)).rejects.toThrow("node a: container db.1 is using volume data");
    b.root = join(b.root, "100000.100000");
    await expect(copy(false)).rejects.toThrow("(userns-remap): none on a, 100000.100000 on b");
    a.add("data", { options: { device: "/srv", o: "bind" } });
    await expect(copy(false)).rejects.toThrow("node a: volume data has driver options (device, o)");
    a.all.clear();
    await expect(copy(false)).rejects.toMatchObject({ kind: "NotFound", message: "node a: it has no volume data" });
  });

  test("removes the staging copy on request, and when the next move of the volume begins", async () => {
    const { b, copy, copier, signal } = await rig();
    await copy(false);
    await copy(false, "m2");
    expect([...b.all.keys()]).toEqual(["data.skep-staging-m2"]);
    await copier.discard({ ...move, moveId: "m2" }, signal);
    expect([...b.all.keys()]).toEqual([]);
  });

  test("gives a node no pipe for another node's job", async () => {
    const { copy, hooks, nodes, server, signal } = await rig();
    let taken: Promise<unknown> = Promise.resolve();
    hooks.onOrder = (_node, { step, jobId }) => {
      if (step !== TransferStep.SEND) return;
      const target = { addr: server.addr, credentials: nodes.b.credentials };
      const outgoing = (async function* () {})();
      taken = openPipe(target, { jobId, outgoing }, { clock: systemClock, signal })
        [Symbol.asyncIterator]()
        .next()
        .catch(String);
    };
    await copy(false);
    expect(await taken).toContain("the leader did not request this transfer");
  });
});
