// Sockets in a real network namespace, which a process of this test holds. Entering it needs root.
import { spawn, spawnSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { closeSync, openSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { type AddressInfo, BoundSocket, createServer, type Socket } from "node:net";
import { buffer, text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { ExecProcess } from "../../src/engine/index.ts";
import { ContainerNetwork, inNamespace } from "../../src/worker/host/container-network.ts";
import { dialPort } from "../../src/worker/host/dial-port.ts";
import { loadLibc } from "../../src/worker/host/libc.ts";
import { exchangeDatagram } from "../../src/worker/network/host/tunnel-datagram.ts";
import { Prober } from "../../src/worker/probe/host/prober.ts";
import { needs } from "../support/programs.ts";

const ownNamespace = () => readlinkSync("/proc/thread-self/ns/net");
const home = ownNamespace();
const container = { pid: 0, containerId: "", addresses: ["127.0.0.1", "::1"] };
const patient = { timeout: 20_000 };

/** Namespaces, TCP sockets of the container, and raw sockets. Other test files share this process. */
function descriptors(): readonly string[] {
  const lists = [`${container.pid}/net/tcp`, `${container.pid}/net/tcp6`, "self/net/raw", "self/net/raw6"];
  const known = lists.map((list) => readFileSync(`/proc/${list}`, "utf8")).join("");
  return readdirSync("/proc/self/fd").flatMap((fd) => {
    try {
      const target = readlinkSync(`/proc/self/fd/${fd}`);
      const inode = /^socket:\[(\d+)/.exec(target)?.[1];
      if (inode === undefined) return target.startsWith("net:") ? target : [];
      // A socket that never connected is in no list.
      const isListed = ["unix", "tcp", "tcp6", "udp", "udp6", "netlink"].some((list) =>
        readFileSync(`/proc/self/net/${list}`, "utf8").includes(` ${inode}`),
      );
      return known.includes(` ${inode} `) || !isListed ? target : [];
    } catch {
      return [];
    }
  });
}

async function inContainer<T>(create: () => T): Promise<T> {
  const namespace = openSync(`/proc/${container.pid}/ns/net`, "r");
  try {
    return inNamespace(await loadLibc(), namespace, create);
  } finally {
    closeSync(namespace);
  }
}

const ends: (() => void)[] = [];

/** Returns the port, and the server's side of the first connection. */
async function serve(host = "127.0.0.1", greeting = "") {
  const accepted = Promise.withResolvers<Socket>();
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    ends.push(() => socket.destroy());
    if (greeting) socket.write(greeting);
    accepted.resolve(socket.on("error", () => undefined));
  });
  await once(server.listen(await inContainer(() => new BoundSocket({ host }))), "listening");
  ends.push(() => server.close());
  return { port: (server.address() as AddressInfo).port, accepted: accepted.promise };
}

async function forward(host?: string) {
  const { port, accepted } = await serve(host);
  const stop = new AbortController();
  return { client: await dialPort({ ...container, port }, stop.signal), server: await accepted, stop };
}

async function outputOf({ output }: ExecProcess) {
  const got = { stdout: "", stderr: "" };
  for await (const { stream, payload } of output) got[stream] += Buffer.from(payload).toString();
  return got;
}

describe.runIf(process.getuid?.() === 0)(...needs(["unshare", "ip"], "a container's network"), () => {
  let holder: ReturnType<typeof spawn>;
  let before: readonly string[];

  beforeAll(async () => {
    holder = spawn("unshare", ["--net", "sh", "-c", "ip link set lo up; echo; exec cat"]);
    await once(holder.stdout ?? holder, "data");
    container.pid = holder.pid ?? 0;
    container.containerId = readFileSync(`/proc/${holder.pid}/cgroup`, "utf8").trim();
    before = descriptors();
  });
  afterAll(() => void holder.kill("SIGKILL"));

  afterEach(async () => {
    for (const end of ends.splice(0)) end();
    expect(ownNamespace()).toBe(home);
    await expect.poll(() => descriptors().filter((each) => !before.includes(each)), patient).toEqual([]);
  });

  // https://github.com/kubernetes/kubernetes/issues/99850: a server that listens only on IPv6 was not found.
  test.each(["127.0.0.1", "::1"])("carries a connection to %s, with a response after the input's end", async (host) => {
    const { client, server } = await forward(host);
    await client.write(Buffer.from("ask"));
    client.endInput();
    expect(await text(server.iterator({ destroyOnReturn: false }))).toBe("ask");
    server.end("response");
    expect([await outputOf(client), await client.exitCode()]).toEqual([{ stdout: "response", stderr: "end" }, 0]);
  });

  test("delivers all input to a server that has ended its own side, and reads late", async () => {
    const { client, server } = await forward();
    server.end();
    await outputOf(client);
    await client.write(Buffer.alloc(500_000));
    client.endInput();
    expect(await client.exitCode()).toBe(0);
    expect(await buffer(server)).toHaveLength(500_000);
  });

  test.each([
    ["reads", 3, false],
    ["uploads", 3, true],
    ["reads slowly", 300_000, false],
  ])("a client that %s gets the response before a reset, and no orderly end", async (_, bytes, uploads) => {
    const { client, server } = await forward();
    server.write("x".repeat(bytes));
    if (bytes > 3) await setTimeout(300);
    server.resetAndDestroy();
    if (uploads) void client.write(Buffer.from("more"));
    if (bytes > 3) await setTimeout(100);
    const { stdout, stderr } = await outputOf(client);
    expect([stdout.length, stderr, await client.exitCode()]).toEqual([bytes, "", 1]);
  });

  test("a connection that the server resets at once ends with an error", async () => {
    for (let round = 0; round < 20; round++) {
      const { port, accepted } = await serve();
      void accepted.then((socket) => setImmediate(() => socket.resetAndDestroy()));
      const client = await dialPort({ ...container, port }, new AbortController().signal).catch(() => undefined);
      if (client) expect([await outputOf(client), await client.exitCode()]).toEqual([{ stdout: "", stderr: "" }, 1]);
    }
  }, 20_000);

  // https://github.com/moby/moby/issues/41136: a child process kept the namespaces of other containers alive.
  test("a child process inherits neither the namespace nor a connection", async () => {
    const inherited = () => spawnSync("sh", ["-c", "ls /proc/$$/fd; :"], { encoding: "utf8" }).stdout;
    const usual = inherited();
    await using _ = await ContainerNetwork.open(container);
    const { stop } = await forward();
    ends.push(() => stop.abort());
    expect(inherited()).toBe(usual);
  });

  // https://github.com/moby/libnetwork/issues/1113: threads of the daemon stayed in a container's namespace.
  // https://github.com/kubernetes/kubernetes/issues/17641: connections that the server never closed stayed for hours.
  test("100 probes at once leave no thread in the namespace, and no connection that their server keeps", async () => {
    const { port } = await serve(undefined, "HTTP/1.1 200 OK\r\n\r\n");
    const probe = () => new Prober().run({ ...container, port, path: "/", timeoutMs: 20_000 });
    expect(await Promise.all(Array.from({ length: 100 }, probe))).toEqual(Array(100).fill({ kind: "passed" }));
    const threads = readdirSync("/proc/self/task").map((id) => readlinkSync(`/proc/self/task/${id}/ns/net`));
    expect(new Set(threads)).toEqual(new Set([home]));
    const kept = () => readFileSync(`/proc/${container.pid}/net/tcp`, "utf8").match(/:\w{4} 01 /g);
    await expect.poll(kept, patient).toBeNull();
  });

  // https://github.com/kubernetes/kubernetes/issues/89898: healthy tasks failed when the local ports ran out.
  test("without a free local port a probe has no result, and it never connects to itself", async () => {
    const setRange = (range: string) =>
      inContainer(() => writeFileSync("/proc/sys/net/ipv4/ip_local_port_range", range));
    const probe = (port: number) => new Prober().run({ ...container, port, timeoutMs: 20_000 });
    await setRange("20000 20000");
    onTestFinished(() => setRange("32768 60999"));
    expect(await probe(20_000)).toMatchObject({ kind: "failed" });
    expect(await probe((await serve()).port)).toMatchObject({ kind: "unknown" });
  });

  test("the server gets a reset when the client is gone", async () => {
    const { client, server, stop } = await forward();
    stop.abort();
    await expect(text(server)).rejects.toMatchObject({ code: "ECONNRESET" });
    expect(await client.exitCode()).toBe(1);
  });

  test("the server gets a reset when the daemon is killed", async () => {
    const { port, accepted } = await serve();
    const daemon = `const { dialPort } = await import("./src/worker/host/dial-port.ts");
      await dialPort(${JSON.stringify({ ...container, port })}, new AbortController().signal);
      process.kill(process.pid, "SIGKILL");`;
    spawn(process.execPath, ["--input-type=module", "--eval", daemon], { stdio: "inherit" });
    await expect(text(await accepted)).rejects.toMatchObject({ code: "ECONNRESET" });
  });

  test.each([
    ["port 9 refuses connections", {}],
    ["port 9 refuses connections", { addresses: ["", "not an address", "192.0.2.1"] }],
    ["the container has ended", { containerId: "another" }],
    ["the container's process cannot be read: ENOENT", { pid: 2 ** 23 }],
  ])("says %s: %j", async (message, more) => {
    const target = { ...container, port: 9, ...more };
    await expect(dialPort(target, new AbortController().signal)).rejects.toThrow(message);
    const { kind } = await new Prober().run({ ...target, timeoutMs: 20_000 });
    expect(kind).toBe(message.startsWith("port") ? "failed" : "unknown");
  });

  test("reaches no server of the host, and a probe that times out leaves nothing open", async () => {
    const server = createServer();
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    const probe = (port: number) => new Prober().run({ ...container, port, path: "/", timeoutMs: 200 });
    expect(await probe((server.address() as AddressInfo).port)).toMatchObject({
      reason: expect.stringContaining("refuses"),
    });
    expect(await probe((await serve()).port)).toMatchObject({ reason: expect.stringContaining("no answer") });
  });

  test("returns to the host's namespace after an error, and does not leave without a way back", async () => {
    await expect(inContainer(() => new BoundSocket({ host: "192.0.2.1" }))).rejects.toThrow("EADDRNOTAVAIL");
    const entered: number[] = [];
    const setns = (fd: number): number => {
      if (fd !== -1) throw new Error("EPERM");
      return entered.push(fd);
    };
    expect(() => inNamespace({ setns }, -1, () => undefined)).toThrow("EPERM");
    expect(entered).toEqual([]);
  });

  test("a process that cannot return ends at once", () => {
    const script = `const { inNamespace } = await import("./src/worker/host/container-network.ts");
      let calls = 0;
      process.on("exit", () => console.log("ran on"));
      inNamespace({ setns() { if (++calls === 3) throw new Error("ENOMEM") } }, -1, () => {});`;
    const ended = spawnSync(process.execPath, ["--input-type=module", "--eval", script], { encoding: "utf8" });
    expect(ended).toMatchObject({ signal: "SIGKILL", stdout: "", stderr: expect.stringContaining("ENOMEM") });
  });

  test.each(["127.0.0.1", "::1"])("sends a datagram to %s from a port that is in use", async (host) => {
    const [own, peer] = [0, 1].map(() => createSocket(host === "::1" ? "udp6" : "udp4"));
    const [sourcePort = 0, port = 0] = [own, peer].map((socket) => socket?.bindSync({ address: host }).port);
    ends.push(() => [own, peer].map((socket) => socket?.close()));
    peer?.on("message", (data, from) => {
      for (const response of ["", "other", `${String(data)} from ${from.port}`]) peer.send(response, from.port, host);
    });
    const exchange = (payload: string) =>
      exchangeDatagram({
        host,
        port,
        sourcePort,
        payload: Buffer.from(payload),
        isResponse: (data) => String(data) === `hello from ${sourcePort}`,
      });
    expect([await exchange("hello"), await exchange("wrong")]).toEqual([true, false]);
  });
});
