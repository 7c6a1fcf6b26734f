// A swarm in memory, and a CLI with real files. Virtual time passes only while the CLI waits for the swarm.

import * as fs from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, vi } from "vitest";
import type { Caller } from "../../../src/api/index.ts";
import { sleep } from "../../../src/base/index.ts";
import { VerifiedArchive } from "../../../src/cli/export/tar.ts";
import { openFile, writeSecretFile } from "../../../src/cli/host/files.ts";
import { type Io, runCli } from "../../../src/cli/index.ts";
import { dataOf } from "../../simulator/cluster/data/data.ts";
import { SimCluster } from "../../simulator/cluster/index.ts";
import { newDirectory, writeTree } from "../../support/project-files.ts";
import { transportOf } from "../support/cluster.ts";
import { answer, fakeIo } from "../support/io.ts";
import { SentFiles } from "../volumes/sent-files.ts";

const commandMaxMs = 120_000;

export async function startSwarm(hosts = 0, keepsUsage = false) {
  const sent = new SentFiles(new Map());
  const options = { hosts, areManagersHosts: true, isSilent: true, hasData: true, imageFiles: sent.imageFiles };
  const cluster = await SimCluster.start({ ...options, keepsUsage });
  // This check takes all volumes of a swarm for copies of one database.
  dataOf(cluster).writes.started = () => undefined;
  for (const host of cluster.hosts) {
    host.projectFiles = sent.modulesFor(cluster);
    host.killDaemon();
    host.startDaemon();
  }
  await cluster.advance(5_000);
  const directory = newDirectory();

  async function skep(line: string, caller?: Caller) {
    let waits = 0;
    const waiting = <T>(work: Promise<T>): Promise<T> => {
      waits++;
      return work.finally(() => waits--);
    };
    const api = transportOf(cluster, false, caller);
    const fake = fakeIo({
      stdin: "y\n",
      transport: async (address, request) => {
        if (request.path.includes("/distribution/"))
          return answer(200, { Descriptor: { digest: `sha256:${"1".repeat(64)}` } });
        const response = await waiting(api(address, request));
        const chunks = response.body[Symbol.asyncIterator]();
        return { ...response, body: { [Symbol.asyncIterator]: () => ({ next: () => waiting(chunks.next()) }) } };
      },
    });
    const { clock } = cluster;
    const io: Io = {
      ...fake,
      env: { ...fake.env, LAPTOP_TOKEN: "laptop-marker" },
      openFile,
      writeSecretFile,
      now: () => clock.now(),
      monotonic: () => clock.monotonic(),
      sleep: (ms, signal = new AbortController().signal) => waiting(sleep(clock, ms, signal)),
    };
    const cwd = vi.spyOn(process, "cwd").mockReturnValue(directory);
    onTestFinished(() => cwd.mockRestore());
    let exit: number | undefined;
    const words = line.split(" ").map((word) => (word.endsWith(".tar") ? join(directory, word) : word));
    const running = runCli(words, io).then((code) => (exit = code));
    for (const endMs = clock.monotonic() + commandMaxMs; exit === undefined;) {
      if (clock.monotonic() > endMs) throw new Error(`${line} does not end:\n${fake.err()}${fake.out()}`);
      await (waits > 0 ? cluster.advance(100) : setImmediate());
    }
    await running;
    cwd.mockRestore();
    return { exit, text: (fake.err() + fake.out()).replaceAll(`${directory}/`, "") };
  }

  async function ok(line: string, caller?: Caller): Promise<string> {
    const { exit, text } = await skep(line, caller);
    expect(exit, `${line}\n${text}`).toBe(0);
    return text;
  }

  return {
    cluster,
    directory,
    skep,
    ok,
    /** `command`: such as `compose up -d`. */
    deploy: (file: string, command = "stack deploy shop", files: Readonly<Record<string, string>> = {}) => {
      writeTree(directory, { "compose.yaml": file, ...files });
      return ok(command);
    },
    /** Returns the output, and the text of each file in the archive. */
    async export(flags = "", caller?: Caller) {
      const text = await ok(`stack export ${flags}-o shop.tar shop`, caller);
      const path = join(directory, "shop.tar");
      const { entries } = await VerifiedArchive.open(path);
      const bytes = fs.readFileSync(path);
      const files = [...entries].flatMap(([name, { type, offset, size }]) =>
        type === "file" ? [[name, bytes.toString("utf8", offset, offset + size)] as const] : [],
      );
      return { text, path, bytes, entries, files: Object.fromEntries(files) as Partial<Record<string, string>> };
    },
    volumes: () =>
      cluster.hosts.flatMap(({ engine }) => engine.namedVolumes.describe([]).map(({ name }) => name)).sort(),
    async credential(name: string, flags: string): Promise<Caller> {
      await ok(`access create --env ${flags} ${name}`);
      const { id = "" } = [...cluster.store.table("credential").all()].find((each) => each.name === name) ?? {};
      return { kind: "remote", address: "10.0.0.9", name, credentialId: id };
    },
  };
}

export type Swarm = Awaited<ReturnType<typeof startSwarm>>;
