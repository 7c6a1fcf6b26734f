// `system restore TARGET` with whole managers in this process, and a restic in memory.

import { setTimeout } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { SwarmError } from "../../src/base/index.ts";
import { httpTransport } from "../../src/cli/host/transport.ts";
import { runCli } from "../../src/cli/index.ts";
import { findService } from "../../src/manager/control/index.ts";
import { MemoryRestic } from "../../src/restic/index.ts";
import { specOf } from "../../src/store/index.ts";
import { suggestedIn } from "../cli/support/advice.ts";
import { fakeIo } from "../cli/support/io.ts";
import { LocalNodes, type TestNode } from "../support/local-nodes.ts";

const url = "/mnt/backups";
const key = `SKEPKEY-1-${"k".repeat(43)}`;
const target = `--recovery-key-file key local:${url}`;
let nodes: LocalNodes;
let restic: MemoryRestic;
let first: TestNode;

beforeEach(async () => {
  nodes = new LocalNodes();
  restic = new MemoryRestic();
  nodes.modulesOf = () => ({ restic });
  first = await nodes.start();
  await first.init();
  await must(first, `backup init ${target}`);
});
afterEach(() => nodes.close());

async function skep({ directory }: TestNode, line: string) {
  const env = { SKEP_HOST: `unix://${directory}/api.sock`, SKEP_ALLOW_ENGINE: "" };
  const io = fakeIo({
    env,
    files: { key, leaked: "leaked", new: "new" },
    transport: httpTransport(),
    nowMs: Date.now(),
  });
  const real = { sleep: (ms: number) => setTimeout(ms), monotonic: () => performance.now() };
  return { exit: await runCli(line.split(" "), { ...io, ...real }), out: io.out(), err: io.err() };
}

async function must(at: TestNode, line: string): Promise<string> {
  const { exit, out, err } = await skep(at, line);
  expect(exit, err).toBe(0);
  return out;
}

async function restore(flags = "") {
  const next = await nodes.start();
  const addresses = `--advertise-addr ${next.addr} --listen-addr ${next.addr}`;
  return { next, ...(await skep(next, `system restore ${addresses} ${target}${flags}`)) };
}

const viewOf = ({ node }: TestNode) => node.localControl()?.view ?? expect.unreachable();
const backUp = async () => /as (\w+)/.exec(await must(first, "backup run -q @state"))?.[1] ?? "";
const states = () => [...(restic.storage.repositories.get(`${url}/state`)?.snapshots.values() ?? [])];

test("the end of a drill takes nothing from an original that still runs", async () => {
  await backUp();
  const { next, out, err } = await restore(" --drill");
  await must(next, suggestedIn(out + err).find((line) => line.includes("end-drill")) ?? "");
  expect(viewOf(next).cluster).toMatchObject({ backups: { isSuspended: true } });
  expect(await backUp()).not.toBe("");
  expect(viewOf(first).cluster?.backups?.isSuspended).toBeFalsy();
});

test("the journal names the time between the backup and the restore as a gap, and no later one", async () => {
  await must(first, "service create -d --name kept --replicas 0 --no-resolve-image a");
  await backUp();
  await must(first, "service create -d --name lost --replicas 0 --no-resolve-image a");
  await first.stop();
  const { next } = await restore();
  const { exit, out, err } = await skep(next, "system history --since 1h");
  expect([exit, out.match(/Service \w+ was created|restored from a backup/g)]).toEqual([
    1,
    ["Service kept was created", "restored from a backup"],
  ]);
  expect(err).toMatch(/WARNING: The swarm was restored at \S+, and lacks the entries since its backup/);
  expect(await skep(next, `system history --since ${Date.now() / 1000}`)).toMatchObject({ exit: 0, err: "" });
});

describe("revoked access", () => {
  const accessOf = async (at: TestNode) =>
    (await must(at, "access ls --format {{.Name}}:{{.Stacks}}:{{.Expires}}")).replace(/in \d.*/g, "valid");
  let older = "";

  beforeEach(async () => {
    await must(first, "access create --env --role admin ben");
    await must(first, "access create --env --role deployer --stack blog --stack shop ci");
    older = await backUp();
  });

  test.each(["the latest", "an older"])("stays revoked in %s snapshot, and the rest can be resumed", async (which) => {
    for (const line of ["access revoke ben", "access update --stack-rm blog ci"])
      expect(await skep(first, line)).toMatchObject({ exit: 0, err: expect.not.stringContaining("would not know") });
    const tokens = [await must(first, "swarm join-token -q worker"), await must(first, "swarm join-token -q manager")];
    await first.stop();
    const { next, exit, err } = await restore(which === "an older" ? ` --snapshot ${older}` : "");
    expect([exit, await accessOf(next), err]).toEqual([0, "ci:shop:suspended\n", expect.stringContaining("--resume")]);
    await must(next, "access update --resume ci");
    expect(await accessOf(next)).toBe("ci:shop:valid\n");
    for (const role of ["worker", "manager"])
      expect(tokens).not.toContain(await must(next, `swarm join-token -q ${role}`));
  });

  test("that the target has not got is reported, admits nobody, and is saved by the next run", async () => {
    restic.storage.before = () => Promise.reject(new SwarmError("Unavailable", "the bucket is away"));
    expect(await skep(first, "access revoke ben")).toMatchObject({
      exit: 0,
      err: expect.stringMatching(/a restore would not know of this change.*the bucket is away/),
    });
    restic.storage.before = () => {};
    expect(await accessOf((await restore()).next)).toBe("ben::suspended\nci:blog, shop:suspended\n");
    await backUp();
    expect(await accessOf((await restore(` --snapshot ${older}`)).next)).toBe("ci:blog, shop:suspended\n");
  });

  test("counts whatever the age of the states, and a damaged state admits nobody", async () => {
    await must(first, "access revoke ben");
    for (const { snapshot } of states()) Object.assign(snapshot, { timeMs: snapshot.timeMs - 30 * 86_400_000 });
    const accessAfterRestore = async () => accessOf((await restore(` --snapshot ${older}`)).next);
    expect(await accessAfterRestore()).toBe("ci:blog, shop:suspended\n");
    states().at(-1)?.content.fill(0, 100);
    expect(await accessAfterRestore()).toBe("ben::suspended\nci:blog, shop:suspended\n");
  });
});

describe.each(["the latest", "an older"])("%s snapshot", (which) => {
  const restoreAfter = async (change: () => Promise<unknown>) => {
    const older = await backUp();
    await change();
    const restored = await restore(which === "an older" ? ` --snapshot ${older}` : "");
    expect(restored.exit, restored.err).toBe(0);
    return { ...restored, view: viewOf(restored.next) };
  };
  const untilSaved = () =>
    expect.poll(() => viewOf(first).table("backup").get("@state")?.revocationRequest).toBeUndefined();

  test("brings back no rotated secret", async () => {
    await must(first, "secret create key leaked");
    await must(first, "service create -d --no-resolve-image --name app --secret key web");
    const { next, view } = await restoreAfter(() => must(first, "secret rotate -d key new").then(untilSaved));
    const valueOf = (): string => {
      const [reference] = specOf(view, findService(view, "app")).task?.container?.secrets ?? [];
      return String(view.table("secret").get(reference?.id ?? "")?.spec?.data);
    };
    expect(valueOf()).toBe("new");
    await skep(next, "service rollback -d app");
    expect(valueOf()).toBe("new");
    await must(next, "secret rollback -d key");
    expect(valueOf()).toBe("leaked");
  });

  test("names a revoked value if the rotated secret was removed", async () => {
    await must(first, "secret create key leaked");
    const { err } = await restoreAfter(async () => {
      for (const line of ["secret rotate key new", "secret rm key", "backup run @state"]) await must(first, line);
    });
    expect(err.includes("The secret key has a revoked value")).toBe(which === "an older");
  });

  test("admits no removed node", async () => {
    const worker = await nodes.start();
    await worker.join(first, "worker");
    const { id } = [...viewOf(first).table("node").all()].find(({ manager }) => !manager) ?? expect.unreachable();
    const { view } = await restoreAfter(() => must(first, `node rm --force ${id}`).then(untilSaved));
    expect([view.table("node").get(id), view.cluster?.removedNodes]).toMatchObject([undefined, [{ nodeId: id }]]);
  });
});

test("a rotation waits for the target, and says if a restore would not know of it", async () => {
  await must(first, "secret create key leaked");
  await backUp();
  restic.storage.before = () => Promise.reject(new SwarmError("Unavailable", "the bucket is away"));
  expect((await skep(first, "secret rotate key new")).err).toContain("a restore would not know of this change");
});

test.each(["swarm update --autolock", "swarm ca --rotate -q"])("%s backs up the state", async (line) => {
  await backUp();
  const count = states().length;
  await must(first, line);
  await expect.poll(() => states().length, { timeout: 5_000 }).toBeGreaterThan(count);
});

describe("the backups", () => {
  const stateOf = ({ node }: TestNode) => node.localControl()?.view.cluster?.backups?.isSuspended;

  test.each([
    ["resume with --replace, and those of the original end", " --replace", false],
    ["stay with the original after any other restore", "", true],
  ])("%s", async (_, flags, isSuspended) => {
    await backUp();
    const { next, exit, out } = await restore(flags);
    expect([exit, stateOf(next), out.includes("skep backup init")]).toEqual([0, isSuspended, isSuspended]);
    const exits = [(await skep(next, "backup run")).exit, (await skep(first, "backup run")).exit];
    expect(exits).toEqual(isSuspended ? [1, 0] : [0, 1]);
    expect(await must(next, "backup snapshots --format {{.State}}")).toMatch(/latest\n$/);
    // A script may still run the command that was needed without --replace.
    await must(next, `backup init --yes ${target}`);
  });

  test("of a swarm that has taken over the target since the snapshot go on", async () => {
    const older = await backUp();
    const second = await restore(" --replace");
    const { next, exit, err } = await restore(` --replace --snapshot ${older}`);
    expect([exit, err, stateOf(next)]).toEqual([1, expect.stringMatching(/another swarm.*skep backup init/), true]);
    await must(second.next, "backup run");
  });
});
