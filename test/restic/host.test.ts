// The real restic, on a directory and on servers of this test that misbehave.

import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { extractContent } from "../../src/cli/commands/compose/cp-archive.ts";
import type { Repository } from "../../src/gen/skep/v1/transfer.ts";
import { managerRepository, nodeRepository, type SnapshotFacts } from "../../src/model/index.ts";
import { HostRestic } from "../../src/restic/host/index.ts";
import { needs, programPath } from "../support/programs.ts";

const { signal } = new AbortController();
const call = { signal };
const recoveryKey = "the-recovery-key";
const facts: SnapshotFacts = {
  kind: "files",
  timeMs: 1_700_000_000_123,
  hostname: "h1",
  generation: 2,
  number: 7,
  isUnconfirmed: true,
  writer: "w",
  labels: { "a,b": "c=d é" },
  idMapping: "1000.1000",
};
const patiently = { timeout: 60_000 };

let directory: string;
let restic: HostRestic;
let volume: Repository;
let node: Repository;

const repository = (name: string, url = join(directory, "target"), env = {}): Repository =>
  managerRepository({ url, env }, name, recoveryKey);
const pathOf = (...names: string[]): string => join(volume.url, volume.name, ...names);
const sh = (script: string): string => execFileSync("sh", ["-ec", script], { cwd: directory, encoding: "utf8" });

async function* bytesOf(content: Uint8Array, end: () => unknown = () => {}): AsyncIterable<Uint8Array> {
  yield content;
  await end();
}

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `rest:http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A restic that answers every command with this shell script. */
function scripted(script: string): HostRestic {
  const bin = mkdtempSync("/var/tmp/skep-test-");
  onTestFinished(() => rmSync(bin, { recursive: true }));
  const program = `#!/bin/sh\n[ "$1" != version ] || exec echo restic 0.20.0\n${script}`;
  writeFileSync(join(bin, "restic"), program, { mode: 0o755 });
  return new HostRestic({ directories: [bin] });
}

describe(...needs(["restic"], "restic", { timeout: 240_000 }), () => {
  beforeAll(async () => {
    directory = mkdtempSync("/dev/shm/skep-test-");
    mkdirSync(join(directory, "target"));
    restic = new HostRestic({ directories: [dirname(programPath("restic"))], retryMs: 1_000, lockMs: 0 });
    volume = repository("volume-a");
    await restic.create(repository("state"), signal);
    node = nodeRepository(restic, volume, (await restic.create(volume, signal)).nodeKeyId);
  }, 240_000);

  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  test("restores a folder with its own mode, links and holes, and keeps the snapshot's facts", async () => {
    sh(
      "mkdir -p a/tree/sub b/tree; cd a/tree; echo x >sub/f; ln sub/f hard; ln -s /nowhere soft; truncate -s 9M holes; chmod 710 .",
    );
    const { id, bytes } = await restic.saveDirectory(node, join(directory, "a/tree"), facts, call);
    await restic.restoreDirectory(node, id, join(directory, "b/tree"), call);
    const list = (top: string): string => sh(`cd ${top}/tree; find . -printf '%p %y %m %U %n %l %T@\\n' | sort`);
    expect(list("b")).toBe(list("a"));
    expect(statSync(join(directory, "b/tree/holes")).blocks).toBeLessThan(100);
    expect(await restic.snapshots(volume, signal)).toContainEqual({ ...facts, id, bytes });
  });

  test("restores a single path whose name is not UTF-8", async () => {
    sh(`mkdir -p latin/tree only; cd latin/tree; touch other "$(printf 'caf\\351')"`);
    const { id } = await restic.saveDirectory(node, join(directory, "latin/tree"), facts, call);
    await restic.restoreDirectory(node, id, join(directory, "only/tree"), {
      signal,
      only: Buffer.from("café", "latin1"),
    });
    expect(readdirSync(join(directory, "only/tree"), "latin1")).toEqual(["café"]);
  });

  test("lists and reads single paths, whatever their names", async () => {
    const top = "-a:[b]* ü";
    sh(
      `mkdir -p "c/tree/${top}/.hidden/empty" "c/tree/${top}2" got; cd "c/tree/${top}"; echo x >.hidden/f; ln -s /etc link`,
    );
    const { id } = await restic.saveDirectory(node, join(directory, "c/tree"), facts, call);
    const list = async (path: string, recurses = false) => {
      const lines: string[] = [];
      for await (const file of restic.listFiles(volume, id, path, { signal, recurses }))
        lines.push(`${file.type} ${file.path.replace(top, "TOP")}`);
      return lines.join(", ");
    };
    expect(await list("")).toBe("directory , directory TOP, directory TOP2");
    expect(await list(top, true)).toBe(
      "directory TOP, directory TOP/.hidden, directory TOP/.hidden/empty, file TOP/.hidden/f, symlink TOP/link",
    );
    expect(await list(`${top}/link/passwd`)).toBe("");
    expect(String(await buffer(restic.readFile(volume, id, `${top}/.hidden/f`, signal)))).toBe("x\n");
    await extractContent(Readable.from(restic.readFile(volume, id, "", signal)), join(directory, "got"), () => {});
    const tree = (root: string): string => sh(`cd ${root}; find . -mindepth 1 -printf '%p %y %m %l\\n' | sort`);
    expect(tree("got")).toBe(tree("c/tree"));
  });

  test("opens only one repository with a node's password, and adds that password once", async () => {
    await expect(restic.snapshots({ ...node, name: "state" }, signal)).rejects.toMatchObject({
      kind: "PermissionDenied",
    });
    const { isNew, nodeKeyId } = await restic.create(volume, signal);
    expect([isNew, node.keyId.startsWith(nodeKeyId), readdirSync(pathOf("keys")).length]).toEqual([false, true, 2]);
    await expect(restic.snapshots(repository("volume-none"), signal)).rejects.toMatchObject({ kind: "NotFound" });
  });

  test("leaves no snapshot and no lock of a stream that breaks or is empty", async () => {
    const before = readdirSync(pathOf("snapshots"));
    const broken = bytesOf(randomBytes(300_000), () => Promise.reject(new Error("the dump broke")));
    await expect(restic.saveStream(node, broken, facts, call)).rejects.toThrow("the dump broke");
    await expect(restic.saveStream(node, bytesOf(new Uint8Array()), facts, call)).rejects.toThrow("is empty");
    expect(readdirSync(pathOf("snapshots"))).toEqual(before);
    await expect.poll(() => readdirSync(pathOf("locks")), patiently).toEqual([]);
  });

  test("is not blocked by the lock of a dead restic, and respects that of a live one", async () => {
    const env = { RESTIC_REPOSITORY: pathOf(), RESTIC_PASSWORD: recoveryKey };
    const args = ["--no-cache", "backup", "--stdin"];
    const other = spawn(programPath("restic"), args, { env, stdio: ["pipe", "ignore", "ignore"] });
    onTestFinished(() => void other.kill("SIGKILL"));
    await expect.poll(() => readdirSync(pathOf("locks")).length, patiently).toBe(1);
    await expect(restic.prune(volume, signal)).rejects.toThrow("another restic process has locked");
    other.kill("SIGKILL");
    await once(other, "exit");
    await restic.prune(volume, signal);
  });

  test("reads a stream back, and names a damaged pack", async () => {
    const content = randomBytes(3_000_000);
    const { id } = await restic.saveStream(node, bytesOf(content), facts, call);
    expect((await buffer(restic.readStream(node, id, signal))).equals(content)).toBe(true);
    const pack = join(directory, sh("find target/volume-a/data -size +2M").trim());
    const bytes = readFileSync(pack).fill(0, 1_000, 1_100);
    rmSync(pack);
    writeFileSync(pack, bytes);
    await expect(buffer(restic.readStream(node, id, signal))).rejects.toThrow("is damaged");
    await expect(restic.check(node, { part: 1, parts: 1 }, signal)).rejects.toThrow("is damaged");
    await restic.forget(node, [id], signal);
    await expect(buffer(restic.readStream(node, id, signal))).rejects.toThrow("the snapshot is not in");
  });

  test("lists all snapshots or none, so that an older one does not pass for the latest", async () => {
    const { id } = await restic.saveStream(node, bytesOf(randomBytes(100)), facts, call);
    const file = pathOf("snapshots", id);
    const bytes = readFileSync(file);
    rmSync(file);
    writeFileSync(file, Buffer.from(bytes).fill(0, 40, 50));
    await expect(restic.snapshots(node, signal)).rejects.toThrow(new RegExp(`is damaged.*${id.slice(0, 8)}`));
    rmSync(file);
  });

  test.each([
    ["/snapshots/", 403, "denied access"],
    [`/snapshots/${"a".repeat(64)}`, 403, "denied access"],
    [`/snapshots/${"a".repeat(64)}`, 404, undefined],
  ])("a listing in which %s gets %i", async (failing, status, text) => {
    let hasExpired = false;
    const url = await serve((request, response) => {
      const path = request.url?.slice(`/${volume.name}`.length) ?? "";
      hasExpired ||= path === failing && status === 404;
      if (path === failing) return void response.writeHead(status).end();
      if (!path.endsWith("/")) {
        const content = readFileSync(pathOf(path));
        return void response.setHeader("Content-Length", content.length).end(content);
      }
      const listed = readdirSync(pathOf(path)).map((name) => ({ name, size: statSync(pathOf(path, name)).size }));
      if (path === "/snapshots/" && !hasExpired) listed.push({ name: "a".repeat(64), size: 300 });
      response.setHeader("Content-Type", "application/vnd.x.restic.rest.v2").end(JSON.stringify(listed));
    });
    const listing = restic.snapshots({ ...volume, url }, signal);
    if (text) await expect(listing).rejects.toThrow(text);
    else expect(await listing).toEqual(await restic.snapshots(volume, signal));
  });

  test("does not take snapshots that keep expiring during its listing for a missing repository", async () => {
    const newer = scripted("echo 'failed to load snapshot 1a: <snapshot/1a> does not exist' >&2; exit 1");
    const listing = newer.snapshots(volume, signal);
    await expect(listing).rejects.toMatchObject({ kind: "Aborted", message: expect.stringContaining("were deleted") });
  });

  test("starts a restore again if a prune has repacked its data meanwhile", async () => {
    const target = join(directory, "repacked/tree");
    const racing = scripted(`mkdir ${target}.download/tree
      [ ! -e ${directory}/pruned ] || exec touch ${target}.download/tree/second
      touch ${directory}/pruned ${target}.download/tree/first
      echo 'Fatal: ciphertext verification failed' >&2; exit 1`);
    await racing.restoreDirectory(node, "1a".repeat(4), target, call);
    expect(readdirSync(target)).toEqual(["second"]);
  });

  test.runIf(process.geteuid?.() === 0)("lets no restore write through a link of the snapshot", async () => {
    const target = join(directory, "linked/tree");
    const outside = join(directory, "outside");
    mkdirSync(outside);
    const following = scripted(`mkdir ${target}.download/tree && cd ${target}.download/tree
      ln -s ${outside} link
      touch link/file || :`);
    await following.restoreDirectory(node, "1a".repeat(4), target, call);
    expect([readdirSync(target), readdirSync(outside)]).toEqual([["link"], []]);
  });

  test("calls a parent damaged that a repair has left without its data, so that the caller saves all files", async () => {
    const own = repository("repaired");
    await restic.create(own, signal);
    sh("mkdir -p d/tree; head -c 3000000 /dev/urandom >d/tree/f");
    const save = (parentId?: string) => restic.savePoint(own, join(directory, "d/tree"), facts, { signal, parentId });
    const { id } = await save();
    sh(`find target/repaired/data -size +2M -delete
      RESTIC_PASSWORD=${recoveryKey} ${programPath("restic")} --no-cache --repo target/repaired repair index`);
    await expect(save(id)).rejects.toMatchObject({ kind: "FailedPrecondition" });
  });

  test(...needs(["rclone"], "notices that a target refuses deletions"), async () => {
    const args = ["serve", "restic", "--config=/dev/null", "--append-only", "--addr=127.0.0.1:0", volume.url];
    const server = spawn(programPath("rclone"), args);
    onTestFinished(() => void server.kill("SIGKILL"));
    let log = "";
    server.stderr.on("data", (chunk) => {
      log += chunk;
    });
    const address = /http:\/\/127\.0\.0\.1:\d+/;
    await expect.poll(() => log, patiently).toMatch(address);
    const appendOnly = { ...node, url: `rest:${address.exec(log)?.[0]}` };
    const { id } = await restic.saveStream(appendOnly, bytesOf(randomBytes(100_000)), facts, call);
    await expect(restic.forget(appendOnly, [id], signal)).rejects.toThrow(/refuses deletions|denied access/);
    const published = await restic.publishDraft(appendOnly, id, { ...facts, number: 8 }, signal, { isOnlyDraft: true });
    await restic.forget(node, [id, published], signal);
    await expect(restic.prune(appendOnly, signal)).rejects.toThrow(/refuses deletions|denied access/);
  });

  test("refuses a folder that is not the mounted target", async () => {
    const create = (url: string) => restic.create(repository("volume-a", url), signal);
    await expect(create(join(directory, "missing"))).rejects.toThrow("does not exist on this host");
    await expect(create(directory)).rejects.toThrow("does not contain the swarm's backups");
    await expect(restic.requireUsable({ url: "/etc", env: {} }, signal)).rejects.toThrow("root disk");
    expect(existsSync(join(directory, "volume-a"))).toBe(false);
  });

  test.each([
    [401, "rejected the credentials"],
    [507, "is full"],
    [503, "rate-limiting requests"],
    [500, "keeps failing"],
  ])("gives up on a server that answers %i", async (status, text) => {
    const url = await serve((_request, response) => void response.writeHead(status).end());
    await expect(restic.snapshots(repository("state", url), signal)).rejects.toThrow(text);
  });

  test("gives up on a server that drops connections or does not answer", async () => {
    const hasty = new HostRestic({ directories: [dirname(programPath("restic"))], idleMs: 2_000, retryMs: 1_000 });
    for (const url of [await serve(({ socket }) => void socket.resetAndDestroy()), await serve(() => {})])
      await expect(hasty.snapshots(repository("state", url), signal)).rejects.toThrow("is unreachable");
  });

  test(...needs(["ssh"], "passes on why ssh failed"), async () => {
    const server = createServer()
      .on("connection", (socket) => socket.resetAndDestroy())
      .listen(0, "127.0.0.1");
    await once(server, "listening");
    onTestFinished(() => void server.close());
    sh("ssh-keygen -q -t ed25519 -N '' -f key");
    const env = { SFTP_PRIVATE_KEY: sh("cat key"), SFTP_HOST_KEY: sh("cat key.pub") };
    const url = `sftp://nobody@127.0.0.1:${(server.address() as AddressInfo).port}//backups`;
    await expect(restic.snapshots(repository("state", url, env), signal)).rejects.toThrow("is unreachable");
  });

  test("says that a host has no restic, or one that is too old", async () => {
    const usable = () => new HostRestic({ directories: [directory] }).requireUsable(volume, signal);
    await expect(usable()).rejects.toThrow("restic is not installed");
    const old = mkdtempSync("/var/tmp/skep-test-");
    onTestFinished(() => rmSync(old, { recursive: true }));
    writeFileSync(join(old, "restic"), "#!/bin/sh\necho restic 0.14.0 compiled with go1.19\n", { mode: 0o755 });
    await expect(new HostRestic({ directories: [old] }).requireUsable(volume, signal)).rejects.toThrow(
      "is restic 0.14.0, and backups need restic 0.17 or newer",
    );
  });
});
