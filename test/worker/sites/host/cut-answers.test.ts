// The real HAProxy lets an HTTP/2 client notice that a task has died amid an answer without a length.

import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, type OutgoingHttpHeaders } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { findProgram, programFolders } from "../../../../src/worker/sites/host/program.js";
import { needs } from "../../../support/programs.js";
import { route, site } from "../support.js";
import { never, startProxy, startTask } from "./support.js";

/** The task sends `/KIND/BYTES`. It ends an unsized answer only when the client has its headers. */
async function start() {
  const endings = new Map<string, () => void>();
  const { port } = await startTask("", ({ url = "" }, response) => {
    const [, kind, bytes] = url.split("/");
    const body = Buffer.alloc(Number(bytes));
    if (kind === "sized") return void response.end(body);
    const written = new Promise((resolve) => response.write(body, resolve));
    endings.set(url, () => void written.then(() => (kind === "cut" ? response.destroy() : response.end())));
  });
  const { serve, authority, httpsPort, pids, proxy } = await startProxy();
  const certificates = [{ id: "a", pem: authority().bundle(["a.test"]) }];
  await serve([site("a.test", [route(port)], { certificateId: "a" })], { certificates });
  const session = connect(`https://127.0.0.1:${httpsPort}`, { servername: "a.test", ca: authority().root.certificate });
  onTestFinished(() => session.destroy());
  /** Returns the length of an answer that looks like a success. */
  const download = async (path: string, headers: OutgoingHttpHeaders = {}) => {
    const stream = session.request({ ":path": path, ":authority": "a.test", ...headers }).end();
    await once(stream, "response");
    endings.get(path)?.();
    const body = await buffer(stream).catch(() => undefined);
    return body === undefined || stream.rstCode ? "failed" : body.length;
  };
  const reload = () => serve([site("b.test", [route(port)])]);
  return { download, session, reload, pids: () => proxy.takeRequests().then(pids) };
}

describe(...needs(["haproxy", "openssl"], "an answer without a length"), () => {
  test.each(["GET", "POST"])(
    "to a %s fails if it is cut, and its neighbours on the connection do not",
    async (method) => {
      const { download, session, reload, pids } = await start();
      const sizes = [1, 2_000, 100_000, 3_000_000];
      const paths = sizes.flatMap((bytes) => ["cut", "whole", "sized"].map((kind) => `/${kind}/${bytes}`));
      expect(await Promise.all(paths.map((path) => download(path, { ":method": method })))).toEqual(
        sizes.flatMap((bytes) => ["failed", bytes, bytes]),
      );
      // A stream that the filter holds would keep the old process.
      session.destroy();
      await reload();
      await expect.poll(pids, { timeout: 20_000 }).toHaveLength(1);
    },
  );

  test("reaches no HTTP/2 client through a HAProxy 2.x without Lua, unless the site has an h2c route", async () => {
    const { path } = await findProgram(programFolders(), never);
    const folder = mkdtempSync(join(tmpdir(), "skep-haproxy-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const script = `#!/bin/sh\n[ "$1" = -vv ] && echo "HAProxy version 2.6.0 -LUA" || exec ${path} "$@"\n`;
    writeFileSync(join(folder, "haproxy"), script, { mode: 0o755 });
    const { serve, authority, httpsPort } = await startProxy({ programFolders: [folder] });
    const { port } = await startTask("");
    const withCertificate = { certificateId: "a" };
    const sites = [
      site("a.test", [route(port)], withCertificate),
      site("rpc.test", [route(port, { isH2c: true })], withCertificate),
    ];
    await serve(sites, { certificates: [{ id: "a", pem: authority().bundle(["a.test", "rpc.test"]) }] });
    const protocolOf = async (servername: string) => {
      const options = { servername, ca: authority().root.certificate, ALPNProtocols: ["h2", "http/1.1"] };
      const socket = connectTls(httpsPort, "127.0.0.1", options);
      onTestFinished(() => void socket.destroy());
      await once(socket, "secureConnect");
      return socket.alpnProtocol;
    };
    expect([await protocolOf("a.test"), await protocolOf("rpc.test")]).toEqual(["http/1.1", "h2"]);
  });
});
