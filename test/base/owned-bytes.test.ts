// Buffers of streams: which ones are freed, and when.

import { duplexPair, PassThrough, Writable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { connect, createServer } from "node:tls";
import { markAsUntransferable } from "node:worker_threads";
import { describe, expect, test } from "vitest";
import { consumed, gathered } from "../../src/base/host/index.ts";
import { frameOf, free, joinAndFree, narrow, own, piecesOf, readFrames, writeAndFree } from "../../src/base/index.ts";

const size = 64 * 1024;
const anOwned = (fill = 1): Buffer => own(Buffer.alloc(size, fill));

describe("free", () => {
  test("detaches an owned buffer, or the part that it was narrowed to", () => {
    const whole = anOwned();
    const part = narrow(whole, whole.subarray(1));
    free(whole);
    expect(part.length).toBe(size - 1);
    free(part);
    expect([part.length, whole.buffer.byteLength]).toEqual([0, 0]);
  });

  test("leaves memory alone that something else may view", () => {
    const shared = Buffer.alloc(size);
    const others = [shared, own(shared.subarray(1)), narrow(shared, shared.subarray(1)), anOwned().subarray()];
    for (const bytes of [...others, ...piecesOf(anOwned(), size / 2)]) {
      free(bytes);
      expect(bytes.buffer.byteLength).toBe(size);
    }
  });

  test("leaves memory alone that Node does not let go", () => {
    const bytes = anOwned();
    markAsUntransferable(bytes.buffer);
    expect(() => free(bytes)).not.toThrow();
  });

  test("follows a join", () => {
    const parts = [anOwned(1), Buffer.alloc(size, 2)];
    const joined = joinAndFree(parts);
    expect([joined[0], joined[size], ...parts.map(({ length }) => length)]).toEqual([1, 2, 0, size]);
    free(joined);
    expect(joined.length).toBe(0);
  });

  test("follows a write only when that is complete", async () => {
    const completions: (() => void)[] = [];
    const bytes = anOwned();
    writeAndFree(new Writable({ write: (_chunk, _encoding, done) => completions.push(done) }), bytes);
    await setImmediate();
    expect(bytes.length).toBe(size);
    completions[0]?.();
    await setImmediate();
    expect(bytes.length).toBe(0);
  });
});

test.each([1, 7, size, 3 * size])("frames in chunks of %d bytes outlive those chunks", async (chunkBytes) => {
  const payloads = [0, 1, chunkBytes < size ? 20 : size, 0].map((length, at) => Buffer.alloc(length, at));
  const bytes = Buffer.concat(payloads.map((payload, kind) => frameOf(kind, payload)));
  const chunks = piecesOf(bytes, chunkBytes).map((piece) => own(new Uint8Array(piece)));
  const source = (async function* () {
    yield* chunks;
  })();
  const frames = [];
  for await (const { kind, payload } of readFrames(source, () => {})) frames.push({ kind, payload });
  expect(frames.map(({ kind, payload }) => payloads[kind]?.equals(payload))).toEqual([true, true, true, true]);
  expect(chunks.filter(({ length }) => length >= size)).toEqual([]);
});

describe("a gathered stream", () => {
  test("joins what has arrived, and then holds back its writer", async () => {
    const stream = new PassThrough();
    const chunks = gathered(stream);
    for (let count = 0; count < 7; count++) stream.write(Buffer.alloc(size));
    stream.end();
    await setImmediate();
    const lengths = [];
    for await (const { length } of chunks) lengths.push(length / size);
    expect(lengths).toEqual([3, 3, 1]);
  });

  test("passes a short chunk on before the next turn", async () => {
    const stream = new PassThrough();
    const chunks = gathered(stream);
    await setImmediate();
    const nextTurn = setImmediate("too late");
    stream.write("select 1");
    expect(String(await Promise.race([nextTurn, chunks.next().then(({ value }) => value)]))).toBe("select 1");
  });

  test.each([new Error("reset"), undefined])("yields what it has, and throws after a break: %s", async (error) => {
    const stream = new PassThrough();
    const chunks = gathered(stream);
    stream.write("last");
    await setImmediate();
    stream.destroy(error);
    expect(String((await chunks.next()).value)).toBe("last");
    await expect(chunks.next()).rejects.toThrow(error?.message ?? "closed before its end");
  });

  test.each([
    [gathered, false],
    [consumed, true],
  ])("is destroyed by a reader that leaves only if it is consumed: %#", async (read, isDestroyed) => {
    const stream = new PassThrough();
    stream.write("first");
    for await (const _chunk of read(stream)) break;
    expect(stream.destroyed).toBe(isDestroyed);
  });
});

test("a gathered stream frees what Node has read from TLS", async () => {
  const psk = Buffer.alloc(32);
  const ciphers = "TLS_AES_128_GCM_SHA256";
  const server = createServer({ ciphers, pskCallback: () => psk });
  const toServer = { ciphers, pskCallback: () => ({ psk, identity: "test" }), checkServerIdentity: () => undefined };
  server.on("secureConnection", (socket) => socket.end(Buffer.alloc(16 * size)));
  const [near, far] = duplexPair();
  server.emit("connection", far);
  const socket = connect({ ...toServer, socket: near });
  const buffers = new Set<ArrayBufferLike>();
  socket.on("data", ({ buffer }: Buffer) => buffers.add(buffer));
  for await (const chunk of consumed(socket)) free(chunk);
  expect(buffers.size).toBeGreaterThan(0);
  expect([...buffers].reduce((bytes, { byteLength }) => bytes + byteLength, 0)).toBeLessThan(size);
});
