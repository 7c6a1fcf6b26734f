// `volume restore` looks at an archive before it asks the daemon. The archives are from the real tar.

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { frameOf } from "../../../src/base/index.ts";
import { type HttpTransport, runCli } from "../../../src/cli/index.ts";
import { archiveFrames } from "../../../src/docker/index.ts";
import { TransferOrder } from "../../../src/gen/skep/v1/transfer.ts";
import type { Bytes } from "../../../src/worker/volumes/transfer/files.ts";
import { pack } from "../../../src/worker/volumes/transfer/host/tar.ts";
import { sh } from "../../support/transfers.ts";
import { answer, chunks, daemon, fakeIo } from "../support/io.ts";

let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "skep-restore-"));
  sh(directory, `mkdir -p none folders/a/${"b".repeat(120)} files/a; echo text > files/a/f`);
});

afterAll(() => rmSync(directory, { recursive: true }));

const backup = (volume: string, of: string) => async (): Promise<Buffer> => {
  const pieces: Uint8Array[] = [];
  async function* pipe(outgoing: Bytes): Bytes {
    for await (const bytes of outgoing) pieces.push(bytes);
    yield* [];
  }
  const order = TransferOrder.fromPartial({ volume });
  await pack(join(directory, of), { labels: {}, idMapping: "" }, { order, signal: new AbortController().signal, pipe });
  return Buffer.concat(pieces);
};

const tar = (args: string) => async (): Promise<Buffer> => {
  sh(directory, `tar -cf plain.tar ${args}`);
  return readFileSync(join(directory, "plain.tar"));
};

const oldComment = `comment=skep-volume-1:${Buffer.from('{"labels":{"volume":"x"},"idMapping":""}').toString("hex")}`;

/** `sent`: what the daemon got. Without `typed`, the archive comes in small pieces from standard input. */
async function restore(archive: Buffer, flags: readonly string[] = [], typed?: string, isTerminal = true) {
  const sent: Uint8Array[] = [];
  let close = (): void => {};
  const closed = new Promise<void>((done) => (close = done));
  async function* frames(): Bytes {
    yield frameOf(archiveFrames.progress, Buffer.from(JSON.stringify({ ID: "r", Step: "preparing" })));
    await closed;
    yield frameOf(archiveFrames.result, Buffer.from(JSON.stringify({ Hostname: "h1", Warnings: [] })));
  }
  const respond = daemon((_, path) => {
    if (path.includes("/volumes/data/restore")) return { status: 200, headers: {}, body: frames() };
    if (path.includes("/close")) close();
    return answer(200, { Offset: Buffer.concat(sent).length });
  });
  const transport: HttpTransport = async (address, request) => {
    for await (const bytes of request.upload ?? []) sent.push(bytes);
    return respond(address, request);
  };
  const fake = fakeIo({ transport, isTerminal, stdin: typed ?? "", files: { "/a.tar": archive } });
  const pieces = Array.from({ length: archive.length / 128 }, (_, at) => archive.subarray(128 * at, 128 * (at + 1)));
  const io = {
    ...fake,
    stdin: { ...fake.stdin, isTerminal: isTerminal && typed !== undefined, bytes: () => chunks(pieces) },
  };
  const input = typed === undefined ? [] : ["-i", "/a.tar"];
  const exit = await runCli(["volume", "restore", "-q", ...input, ...flags, "data"], io);
  return { exit, err: fake.err(), out: fake.out(), sent: Buffer.concat(sent) };
}

test.each([
  ["the volume's backup", backup("data", "files")],
  ["the backup of its set-aside copy", backup("data.skep-aside-20260101T000000Z", "files")],
  ["a backup of release 0.3, which has no name", tar(`--format=posix --pax-option=${oldComment} -C files .`)],
  ["a plain tar file", tar("-C files .")],
])("takes %s without a word", async (_, make) => {
  const archive = await make();
  expect(await restore(archive)).toEqual({ exit: 0, err: "", out: "data\n", sent: archive });
});

test.each([
  ["no entry", tar("-T /dev/null")],
  ["only its top folder", tar("-C none .")],
  ["only its top folder, in the POSIX format", tar("--format=posix -C none .")],
])("refuses a tar file with %s, also with --yes", async (_, make) => {
  const { exit, err, sent } = await restore(await make(), ["--yes"]);
  expect([exit, err, sent.length]).toEqual([1, expect.stringContaining("the archive has no files"), 0]);
});

test.each([
  ["another volume's backup", backup("logs", "files"), "is a backup of volume logs, not of data"],
  ["the backup of an empty volume", backup("data", "none"), "has no files"],
  ["a tar file with only folders", tar("-C folders ."), "has no files"],
])("takes %s only if the user confirms", async (_, make, doubt) => {
  const archive = await make();
  const refused = { exit: 1, err: expect.stringMatching(`${doubt}.*--yes`), sent: Buffer.alloc(0) };
  expect(await restore(archive)).toMatchObject({ ...refused, out: "" });
  expect(await restore(archive, [], "")).toMatchObject(refused);
  expect(await restore(archive, [], "y")).toMatchObject({
    exit: 0,
    out: expect.stringContaining(doubt),
    sent: archive,
  });
  const warned = { exit: 0, err: `WARNING: the archive ${doubt}\n`, sent: archive };
  expect(await restore(archive, ["--yes"])).toMatchObject(warned);
});

test.each([
  ["a file", ""],
  ["standard input", undefined],
])("a script restores another volume's backup from %s, but no empty archive", async (_, typed) => {
  const archive = await backup("prod", "files")();
  const err = "WARNING: the archive is a backup of volume prod, not of data\n";
  expect(await restore(archive, [], typed, false)).toEqual({ exit: 0, err, out: "data\n", sent: archive });
  expect(await restore(await backup("prod", "none")(), [], typed, false)).toMatchObject({ exit: 1 });
});

test.each(["data", "./data", resolve("data")])(
  "%s is not restored elsewhere while its node may still run",
  async (name) => {
    const Home = { Hostname: "h1", State: "down" };
    const records = ["data", resolve("data")].map((Name) => ({ Name, Home }));
    const io = fakeIo({
      transport: daemon((_, path) => answer(path.includes("/volume-records") ? 200 : 500, records)),
    });
    expect(await runCli(["volume", "restore", "--node", "h2", name], io)).toBe(1);
    expect(io.err()).toContain("Power off h1, then confirm with --yes");
  },
);
