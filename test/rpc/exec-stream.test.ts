// An exec between the leader and a node over TLS on loopback. Its command is a TCP server that echoes.

import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { gathered, systemClock } from "../../src/base/host/index.ts";
import { free, own, silentLog, writeAndFree } from "../../src/base/index.ts";
import type { Engine, ExecProcess } from "../../src/engine/index.ts";
import { ExecCommand, type ExecOffer } from "../../src/gen/skep/v1/exec.ts";
import { Relay } from "../../src/manager/exec/relay.ts";
import { execPieceBytesMax, execWindowBytes } from "../../src/model/index.ts";
import { type ExecCalls, execBinding } from "../../src/rpc/index.ts";
import { dialExec } from "../../src/rpc/services/exec-framed.ts";
import { ExecRun } from "../../src/worker/exec.ts";
import { QuiescedVolumes } from "../../src/worker/volumes/quiesced.ts";
import { sourceOf, testSwarm } from "../support/pki.ts";
import { testServer } from "../support/rpc.ts";

/** `seen` gets every piece that the command reads or writes. */
async function anEcho(seen: Uint8Array[]): Promise<ExecProcess> {
  const server = createServer({ allowHalfOpen: true }, (peer) => peer.pipe(peer)).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  async function* output(): ExecProcess["output"] {
    for await (const payload of gathered(socket)) {
      seen.push(payload);
      yield { stream: "stdout", payload };
    }
  }
  return {
    output: output(),
    write: (bytes) => {
      seen.push(bytes);
      return new Promise((resolve) => writeAndFree(socket, bytes, resolve));
    },
    endInput: () => void socket.end(),
    resize: async () => {},
    exitCode: async () => 0,
  };
}

/** The leader's end of an exec that the node runs as `command`. */
async function aRelay(command: ExecProcess, signal: AbortSignal): Promise<Relay> {
  const swarm = await testSwarm();
  const credentials = await swarm.node("worker-1");
  const calls: ExecCalls = { attach: (nodeId, reports) => relay.attach(nodeId, reports[Symbol.asyncIterator]()) };
  const server = await testServer({
    identity: sourceOf(swarm.manager),
    bindings: [execBinding(() => calls, silentLog)],
  });
  onTestFinished(() => server.close());
  const engine = { exec: async () => command } as unknown as Engine;
  const offer = (_: string, offered: ExecOffer): boolean => {
    const run = new ExecRun(offered, { engine, log: silentLog, clock: systemClock, quiesced: new QuiescedVolumes() });
    void run.run((reports) => dialExec({ addr: server.addr, credentials }, reports, systemClock), signal);
    return true;
  };
  const target = { taskId: "t", taskName: "t", containerId: "c", nodeId: "worker-1", nodeName: "worker-1" };
  const request = {
    slot: "",
    serviceId: "s",
    caller: {},
    command: { ...ExecCommand.decode(Buffer.of()), hasInput: true },
  };
  const relay = new Relay(
    { id: "e", target, request, windowBytes: execWindowBytes },
    { clock: systemClock, log: silentLog, offer, ended: () => {} },
  );
  return relay;
}

test("several windows of bytes pass unchanged, and every long piece is freed at both ends", async () => {
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const seen: Uint8Array[] = [];
  const relay = await aRelay(await anEcho(seen), stop.signal);
  const output = await relay.start(stop.signal);
  const sent = createHash("md5");
  const received = createHash("md5");
  // Each length needs another number of bytes in protobuf.
  const lengths = [1, 127, 128, 16_383, 16_384, ...Array.from({ length: 48 }, () => execPieceBytesMax)];
  const send = async (): Promise<void> => {
    let offset = 0;
    for (const length of lengths) {
      const piece = own(randomBytes(length));
      sent.update(piece);
      seen.push(piece);
      offset = await relay.write(offset, piece, stop.signal);
    }
    relay.endInput();
  };
  const receive = async (): Promise<void> => {
    for await (const piece of output) {
      if (piece.$case !== "stdout") continue;
      received.update(piece.value);
      seen.push(piece.value);
      free(piece.value);
    }
  };
  await Promise.all([send(), receive()]);
  expect(received.digest("hex")).toBe(sent.digest("hex"));
  // Node takes shorter buffers from a pool.
  await expect.poll(() => seen.map(({ length }) => length).filter((length) => length > 64 * 1024)).toEqual([]);
  expect(seen.filter(({ length }) => length === 0).length).toBeGreaterThan(2 * 48);
});
