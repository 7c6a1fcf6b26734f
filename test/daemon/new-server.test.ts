// `system restore TARGET ssh://…` with whole managers in this process. A real ssh and an installation are in
// test/e2e/manual/readme-recovery.long.test.ts.

import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { httpTransport } from "../../src/cli/host/transport.ts";
import { type HttpTransport, runCli } from "../../src/cli/index.ts";
import { MemoryRestic } from "../../src/restic/index.ts";
import { answer, fakeIo } from "../cli/support/io.ts";
import { LocalNodes, type TestNode } from "../support/local-nodes.ts";
import { newDirectory } from "../support/project-files.ts";

const target = "--recovery-key-file key local:/mnt/backups";
const hosts = new Map<string, TestNode>();
let nodes: LocalNodes;
let old: TestNode;
let fresh: TestNode;

beforeEach(async () => {
  const restic = new MemoryRestic();
  nodes = new LocalNodes();
  nodes.modulesOf = () => ({ restic });
  [old, fresh] = [await startHost("old"), await startHost("fresh")];
  await old.init();
  expect(await skep(`backup init ${target}`)).toMatchObject({ exit: 0 });
});
afterEach(() => nodes.close());

async function startHost(name: string): Promise<TestNode> {
  const node = await nodes.start();
  hosts.set(name, node);
  return node;
}

/** Runs a command on a laptop, and returns the host that is saved there afterwards. */
async function skep(line: string, saved = "old") {
  const overSocket = httpTransport();
  const transport: HttpTransport = async (address, request) => {
    if (request.path.endsWith("/skep/v1/status")) return answer(200, { Node: { Engine: {} } });
    const node = address.kind === "ssh" ? hosts.get(address.target.host) : undefined;
    return overSocket({ kind: "unix", path: `${node?.directory}/api.sock` }, request);
  };
  const HOME = newDirectory();
  const file = `${HOME}/.config/skep/host`;
  const files: Record<string, string> = { key: `SKEPKEY-1-${"k".repeat(43)}`, [file]: `ssh://${saved}\n` };
  const io = fakeIo({ env: { HOME, SKEP_ALLOW_ENGINE: "" }, files, transport, nowMs: Date.now() });
  const exit = await runCli(line.split(" "), {
    ...io,
    sleep: (ms: number) => setTimeout(ms),
    monotonic: () => performance.now(),
    writeSecretFile: async (path, parts) => (files[path] = await text(parts)).length,
    runProgram: async (_, command) => ({ code: command.includes("node") ? 127 : 0, stdout: "", stderr: "" }),
  });
  return { exit, out: io.out(), err: io.err(), saved: files[file]?.trim() };
}

async function restore(flags: string, saved?: string) {
  const addresses = `--advertise-addr ${fresh.addr} --listen-addr ${fresh.addr}`;
  return skep(`system restore ${flags} --skip-checks ${addresses} ${target} ssh://fresh`, saved);
}

const backUp = async () => expect(await skep("backup run -q @state")).toMatchObject({ exit: 0 });
const clusterOf = ({ node }: TestNode) => node.localControl()?.view.cluster;

test("it restores no data in a swarm with other nodes, and says so with exit code 1", async () => {
  await (await nodes.start()).join(old, "worker");
  await backUp();
  await old.stop();
  const { exit, out, err, saved } = await restore("--yes");
  expect([exit, saved], err).toEqual([1, "ssh://fresh"]);
  expect(out + err).toMatch(/Join the other hosts.*no data was restored/s);
});

test("it keeps a saved host that answers for another swarm", async () => {
  await backUp();
  await old.stop();
  await (await startHost("other")).init();
  const { exit, out, err, saved } = await restore("--yes", "other");
  expect([exit, saved, clusterOf(fresh)?.backups?.isSuspended ?? false], err).toEqual([0, "ssh://other", false]);
  expect(out).toContain("Commands without -H still use ssh://other");
});

test("a drill beside the original takes neither its backups nor its place as the saved host", async () => {
  await backUp();
  const { exit, err, saved } = await restore("--drill");
  expect([exit, saved, clusterOf(fresh)?.isDrill], err).toEqual([0, "ssh://old", true]);
  await backUp();
});

test("it refuses a host that is in another swarm", async () => {
  await backUp();
  await old.stop();
  await fresh.init();
  const id = clusterOf(fresh)?.id;
  const { exit, err, saved } = await restore("--yes");
  expect([exit, saved, clusterOf(fresh)?.id]).toEqual([1, "ssh://old", id]);
  expect(err).toContain("already part of a swarm");
});
