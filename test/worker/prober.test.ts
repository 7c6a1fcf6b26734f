// Real probes of servers on this machine's loopback. Entering a namespace needs root.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer as createTlsServer, type TLSSocket, type TlsOptions } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { Prober } from "../../src/worker/probe/host/prober.ts";
import type { ProbeRequest } from "../../src/worker/probe/probe.ts";
import { speaksOnlyTls } from "../../src/worker/probe/tls-only.ts";
import { needs } from "../support/programs.ts";
import { opensslCertificate } from "../support/roots.ts";

const prober = new Prober();
/** Any word of this process's cgroups stands for the id of its container. */
const containerId = () => readFileSync("/proc/self/cgroup", "utf8").split(/\s/)[0] ?? "";
const probe = (port: number, more: Partial<ProbeRequest> = {}) =>
  prober.run({
    pid: process.pid,
    containerId: containerId(),
    addresses: ["127.0.0.1"],
    timeoutMs: 20_000,
    port,
    ...more,
  });
const failed = (text: string) => ({ kind: "failed", reason: expect.stringContaining(text) });
const refusesHttp = (text: string) => ({ ...failed(text), refusesHttp: true });
const passed = { kind: "passed" };

async function serve(handle: (socket: Socket) => void, host = "127.0.0.1"): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, (socket) => handle(socket.on("error", () => undefined)));
  await once(server.listen(0, host), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

function selfSigned(): { cert: string; key: string } {
  const directory = mkdtempSync(join(tmpdir(), "skep-tls-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const { certificate: cert, key } = opensslCertificate(directory, "a");
  return { cert, key };
}

function serveTls(options: TlsOptions, handle: (socket: TLSSocket) => void): Promise<number> {
  const server = createTlsServer({ ...selfSigned(), ...options }, (socket) =>
    handle(socket.on("error", () => undefined)),
  );
  return serve((socket) => server.emit("connection", socket));
}

const [title, options] = needs(["openssl"], "probes");
describe.runIf(process.getuid?.() === 0)(title, options, () => {
  test.each(["127.0.0.1", "::1"])("in the host's network, only the container's socket on %s counts", async (host) => {
    const port = await serve((socket) => socket.end(), host);
    const shared = { sharesNetwork: true, addresses: ["127.0.0.1", "::1"] };
    expect(await probe(port, shared)).toEqual(passed);
    expect(await probe(port, { ...shared, containerId: "another" })).toEqual(failed("belongs to another program"));
  });

  test.each([
    ["HTTP/1.1 200 OK\r\n\r\n", passed],
    ["HTTP/1.0 302 Found\r\nLocation: /other\r\n\r\n", passed],
    ["HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 503 No\r\n\r\n", failed("answers with status 503")],
    ["HTTP/1.1 404 secret\r\n\r\n", failed("answers with status 404")],
    ["SSH-2.0-OpenSSH_9.2\r\n", refusesHttp("does not answer with HTTP")],
    ["", refusesHttp("closes the connection without an answer")],
  ])("evaluates the answer %j", async (answer, result) => {
    let request = "";
    const port = await serve((socket) =>
      socket.once("data", (data) => {
        request = String(data);
        socket.end(answer);
      }),
    );
    expect(await probe(port, { path: "/health?a=$b" })).toEqual(result);
    expect(request).toContain(`GET /health?a=$b HTTP/1.1\r\nHost: localhost:${port}\r\n`);
  });

  test.each([
    ["HTTP/1.1 200 OK\r\n\r\n", passed],
    ["HTTP/1.1 100 Continue\r\n", refusesHttp("does not answer with HTTP")],
  ])("closes an endless answer that begins with %j", async (head, result) => {
    let isClosed = false;
    const port = await serve((socket) => {
      socket.write(head);
      const timer = setInterval(() => socket.write("x".repeat(10_000)), 5);
      socket.on("close", () => {
        clearInterval(timer);
        isClosed = true;
      });
    });
    expect(await probe(port, { path: "/" })).toEqual(result);
    await expect.poll(() => isClosed, { timeout: 20_000 }).toBe(true);
  });

  test("a silent server passes a TCP probe, and fails an HTTP probe", async () => {
    const port = await serve(() => undefined);
    expect(await probe(port)).toEqual(passed);
    expect(await probe(port, { path: "/", timeoutMs: 200 })).toEqual(failed("gives no answer within 0.2 s"));
  });

  const isTlsOnly = (port: number) =>
    speaksOnlyTls(
      { port, pid: process.pid, containerId: containerId(), addresses: ["127.0.0.1"], host: "a.test" },
      (request) => prober.run({ ...request, timeoutMs: 20_000 }),
    );

  test.each(["TLSv1.2", "TLSv1.3"] as const)("finds a server that speaks only %s or newer", async (minVersion) => {
    const server = createHttpsServer({ ...selfSigned(), minVersion });
    expect(await isTlsOnly(await serve((socket) => server.emit("connection", socket)))).toBe(true);
  });

  const https = { path: "/health", speaksTls: true } as const;

  // https://github.com/podman-container-tools/podman/issues/17510: a self-signed certificate must not fail the probe.
  test.each([
    ["TLSv1.2", "HTTP/1.1 200 OK\r\n\r\n", passed],
    ["TLSv1.3", `HTTP/1.1 200 OK\r\n\r\n${"x".repeat(200_000)}`, passed],
    ["TLSv1.3", "HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 503 No\r\n\r\n", failed("with status 503")],
    ["TLSv1.3", "* OK IMAP4rev1 ready\r\n", refusesHttp("does not answer with HTTP")],
    ["TLSv1.3", "", refusesHttp("closes the connection without an answer")],
  ] as const)("evaluates an answer over %s: %#", async (maxVersion, answer, result) => {
    let request = "";
    const port = await serveTls({ maxVersion }, (socket) =>
      socket.once("data", (data) => {
        request = `${socket.servername} ${String(data)}`;
        socket.end(answer);
      }),
    );
    expect(await probe(port, https)).toEqual(result);
    expect(request).toContain(`localhost GET /health HTTP/1.1\r\nHost: localhost:${port}\r\n`);
  });

  test("a silent TLS server passes only the probe of its handshake, and sees that connection closed", async () => {
    let ends = 0;
    const port = await serveTls({}, (socket) => socket.on("end", () => ends++).resume());
    expect(await probe(port, { speaksTls: true })).toEqual(passed);
    await expect.poll(() => ends, { timeout: 20_000 }).toBe(1);
    expect(await probe(port, { ...https, timeoutMs: 200 })).toEqual(failed("gives no answer"));
  });

  test("a probe with TLS names a plain port, and a server that wants a client certificate", async () => {
    for (const answer of ["HTTP/1.1 400 Bad Request\r\n\r\n", ""]) {
      const plain = await serve((socket) => socket.once("data", () => socket.end(answer)));
      expect(await probe(plain, { speaksTls: true })).toEqual(failed("does not complete a TLS handshake"));
    }
    const strict = await serveTls({ requestCert: true, rejectUnauthorized: true }, () => undefined);
    expect(await probe(strict, https)).toEqual(failed("requires a client certificate"));
  });

  test.each([
    [404, 1],
    [400, 2],
  ])("a plain server that answers with %i is no TLS server, after %i connections", async (status, count) => {
    const requests: string[] = [];
    const port = await serve((socket) =>
      socket.once("data", (data) => {
        requests.push(String(data));
        socket.end(`HTTP/1.1 ${status} No\r\n\r\n`);
      }),
    );
    expect([await isTlsOnly(port), requests.length]).toEqual([false, count]);
    expect(requests[0]).toContain("Host: a.test\r\n");
  });

  test("tries each address", async () => {
    const port = await serve((socket) => socket.end(), "127.0.0.2");
    expect(await probe(port)).toEqual(failed("refuses connections"));
    expect(await probe(port, { addresses: ["127.0.0.1", "", "127.0.0.2"] })).toEqual(passed);
  });

  test("a frozen program fails a TCP probe, although the kernel connects", async () => {
    const listen =
      'const s = net.createServer((c) => c.end()).listen(0, "127.0.0.1", () => console.log(`$` + s.address().port))';
    const child = spawn(process.execPath, ["-e", listen]);
    onTestFinished(() => void child.kill("SIGKILL"));
    const port = Number(String(await once(child.stdout, "data")).slice(1));
    expect(await probe(port)).toEqual(passed);
    child.kill("SIGSTOP");
    await expect.poll(() => readFileSync(`/proc/${child.pid}/stat`, "utf8")).toContain(") T ");
    expect(await probe(port, { timeoutMs: 700 })).toEqual(failed("gives no answer"));
  });

  test("does not probe a process that is not in the container", async () => {
    let connections = 0;
    const port = await serve(() => connections++);
    expect(await probe(port, { containerId: "f".repeat(64) })).toMatchObject({ kind: "unknown" });
    expect(connections).toBe(0);
  });

  test("a daemon that stalls for longer than the timeout fails no probe", async () => {
    const port = await serve((socket) =>
      socket.once("data", () => {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_200);
        setTimeout(() => socket.end("HTTP/1.1 200 OK\r\n\r\n"), 50);
      }),
    );
    expect(await probe(port, { path: "/", timeoutMs: 1_000 })).toEqual(passed);
  });

  test("a server that resets each connection passes only a TCP probe", async () => {
    const port = await serve((socket) => socket.resetAndDestroy());
    expect(await probe(port)).toEqual(passed);
    expect(await probe(port, { path: "/" })).toEqual(refusesHttp("closes the connection without an answer"));
  });
});
