import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterEach, beforeEach, expect, it } from "vitest";
import { openState, type SwarmMembership } from "../../../src/daemon/storage/state.ts";
import { needs, programPath } from "../../support/programs.ts";

let dir = "";
beforeEach(async () => {
  dir = join(await mkdtemp(join(tmpdir(), "skep-state-")), "data");
});
afterEach(() => rm(join(dir, ".."), { recursive: true, force: true }));

const membership: SwarmMembership = {
  format: 1,
  clusterId: "c",
  nodeId: "n",
  listenAddr: "0.0.0.0:2377",
  advertiseAddr: "10.0.0.1:2377",
  dataPathAddr: "10.0.0.1",
  managers: [],
};

it("stores the membership in a folder that only its owner can read", async () => {
  const first = await openState(dir, 7);
  await first.setMembership(membership);
  await first.close();
  const second = await openState(dir, 8);
  expect(await second.membership()).toEqual(membership);
  expect((await stat(dir)).mode & 0o777).toBe(0o700);
  await second.close();
});

it(...needs(["prlimit"], "what is stored after a torn write is found at the next start"), async () => {
  const limitFiles = (bytes: string) =>
    execFileSync(programPath("prlimit"), [`--pid=${process.pid}`, `--fsize=${bytes}:`]);
  const first = await openState(dir, 7);
  await first.setMembership(membership);
  limitFiles("1000");
  const torn = first.setMembership({ ...membership, duplicateError: "x".repeat(2_000) });
  await expect(torn.finally(() => limitFiles("unlimited"))).rejects.toThrow("File too large");
  expect(await first.membership()).toEqual(membership);
  await first.setMembership({ ...membership, raftId: 7 });
  await first.close();
  const second = await openState(dir, 8);
  expect(await second.membership()).toEqual({ ...membership, raftId: 7 });
  await second.close();
});

it("a second daemon reports which process holds the folder", async () => {
  const holder = await openState(dir, 4711);
  await expect(openState(dir, 4712)).rejects.toThrow(
    `${dir} is in use by the daemon with process id 4711: stop it first, or use another --data-dir`,
  );
  await holder.close();
  await (await openState(dir, 4713)).close();
});

it("the leftovers of an interrupted init are removed at the next start", async () => {
  await mkdir(join(dir, "certificates"), { recursive: true });
  await writeFile(join(dir, "certificates", "swarm-node.key"), "old");
  await (await openState(dir, 1)).close();
  expect(await readdir(dir)).toEqual(["node"]);
});

it("leaving forgets everything but the folder itself", async () => {
  const state = await openState(dir, 1);
  await state.setMembership(membership);
  await mkdir(join(dir, "raft"));
  await state.clear();
  expect(await state.membership()).toBeUndefined();
  await state.close();
  expect(await readdir(dir)).toEqual(["node"]);
});

it("a newer format is refused, naming what is needed", async () => {
  const state = await openState(dir, 1);
  await state.setMembership({ ...membership, format: 2 as 1 });
  await expect(state.membership()).rejects.toThrow("has format 2, this Skep reads up to 1: run a newer Skep");
  await state.close();
});
