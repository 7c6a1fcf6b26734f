import { mkdtempSync, rmSync } from "node:fs";
import http from "node:http";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { openFile } from "../../src/cli/host/files.ts";
import { Tunnel } from "../../src/cli/host/ssh/tunnel.ts";
import { httpTransport } from "../../src/cli/host/transport.ts";

let directory: string;
let server: http.Server;
let seen: { method?: string | undefined; url?: string | undefined; body: string; length?: string | undefined }[];

beforeEach(async () => {
  directory = mkdtempSync(path.join(tmpdir(), "skep-cli-"));
  seen = [];
  server = http.createServer((request, response) => void respond(request, response));
  await new Promise<void>((resolve) => server.listen(path.join(directory, "s.sock"), resolve));
});

async function respond(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
  let body = "";
  for await (const chunk of request) body += String(chunk);
  if (request.url === "/silent") return;
  if (request.url === "/slow") await new Promise((resolve) => setTimeout(resolve, 300));
  seen.push({ method: request.method, url: request.url, body, length: request.headers["content-length"] });
  response.writeHead(201, { "Api-Version": "1.50" });
  response.write("a");
  response.end("b");
}

afterEach(() => {
  server.close();
  server.closeAllConnections();
  rmSync(directory, { recursive: true });
});

describe("HTTP over a unix socket", () => {
  it("sends bodies with their length in bytes, and streams the answer", async () => {
    const send = httpTransport();
    const address = { kind: "unix", path: path.join(directory, "s.sock") } as const;
    const response = await send(address, { method: "POST", path: "/x?a=b", headers: {}, body: '{"ü":1}' });
    let text = "";
    for await (const chunk of response.body) text += Buffer.from(chunk).toString();
    expect({ status: response.status, version: response.headers["api-version"], text }).toEqual({
      status: 201,
      version: "1.50",
      text: "ab",
    });
    expect(seen).toEqual([{ method: "POST", url: "/x?a=b", body: '{"ü":1}', length: "8" }]);
  });

  it("rejects with the system's error code when nothing listens", async () => {
    const missing = { kind: "unix", path: path.join(directory, "none.sock") } as const;
    await expect(httpTransport()(missing, { method: "GET", path: "/", headers: {} })).rejects.toMatchObject({
      code: "ENOENT",
    });
  });

  it("stops when the signal aborts", async () => {
    const stop = new AbortController();
    stop.abort(new Error("enough"));
    const address = { kind: "unix", path: path.join(directory, "s.sock") } as const;
    await expect(
      httpTransport()(address, { method: "GET", path: "/", headers: {}, signal: stop.signal }),
    ).rejects.toThrow();
  });

  it("times out a silent daemon, unless the request allows silence", async () => {
    const address = { kind: "unix", path: path.join(directory, "s.sock") } as const;
    const call = { method: "GET", headers: {} };
    const send = httpTransport();
    await expect(send(address, { ...call, path: "/silent", silenceMaxMs: 100 })).rejects.toThrow(
      /^timed out: no response for /,
    );
    const quick = await send(address, { ...call, path: "/", silenceMaxMs: 100 });
    for await (const _ of quick.body) continue;
    expect(await send(address, { ...call, path: "/slow" })).toMatchObject({ status: 201 });
  });

  it.each(["/nonexistent/ca.pem", "/dev/null"])("refuses %s as the CA file", async (ca) => {
    const tls = { verify: true, ca };
    await expect(
      httpTransport()({ kind: "tcp", host: "localhost", port: 1, tls }, { method: "GET", path: "/", headers: {} }),
    ).rejects.toThrow(/could not read the TLS ca file: .*\(--tlscacert selects another file\)/);
  });

  it.each([
    ["cert", "certificate"],
    ["key", "private key"],
  ])("refuses an empty %s file", async (name, kind) => {
    const tls = { verify: false, [name]: "/dev/null" };
    await expect(
      httpTransport()({ kind: "tcp", host: "localhost", port: 1, tls }, { method: "GET", path: "/", headers: {} }),
    ).rejects.toThrow(`could not read the TLS ${name} file: /dev/null: it has no PEM ${kind}`);
  });
});

describe("over ssh", () => {
  const address = { kind: "ssh", target: { host: "h1" }, path: "/run/skep/skep.sock" } as const;
  /** The test's server stands for ssh's forwarded socket. The host says that its own socket is missing. */
  const sender = () => {
    const connection = { forward: async () => true, run: async () => ({ stdout: "missing" }) };
    const tunnel = new Tunnel(connection, address, path.join(directory, "s.sock"), new AbortController().signal);
    const send = httpTransport((_, request) => tunnel.send(request));
    return async (method: string) => {
      for await (const _ of (await send(address, { method, path: "/a", headers: {} })).body) continue;
    };
  };
  const requests = () => seen.map(({ method, url }) => `${method} ${url}`);

  it("needs no probe after a read has been answered", async () => {
    const send = sender();
    await send("GET");
    await send("POST");
    expect(requests()).toEqual(["GET /a", "POST /a"]);
  });

  it("probes before a first write", async () => {
    await sender()("POST");
    expect(requests()).toEqual(["HEAD /_ping", "POST /a"]);
  });

  it.each(["GET", "POST"])("asks the host why it has closed the connection of a %s", async (method) => {
    server.on("connection", (socket) => socket.destroy());
    await expect(sender()(method)).rejects.toMatchObject({ code: "ENOENT" });
  });
});

it("a folder is refused before anything is sent", async () => {
  await expect(openFile(directory)).rejects.toMatchObject({ code: "EISDIR" });
});
