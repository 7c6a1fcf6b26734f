// The real HAProxy passes everything that the reference of limits allows.

import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { headBytesMax, headersMax } from "../../../../src/worker/sites/limits.js";
import { needs } from "../../../support/programs.js";
import { route, site } from "../support.js";
import { listen, startProxy } from "./support.js";

// The client adds headers of its own.
const long = headBytesMax - 500;
const many = headersMax - 10;
const numbered = (count: number) => Array.from({ length: count }, (_, at) => `x-${at}: `.padEnd(50, "7"));

describe(...needs(["haproxy", "openssl", "curl"], "the proxy's limits"), () => {
  test.for(["--http1.1", "--http2"])("long URLs, big cookies and many headers pass with %s", async (version) => {
    const { serve, authority, httpsPort } = await startProxy();
    const task = createServer({ maxHeaderSize: 4 * headBytesMax }, ({ url, headers }, response) => {
      for (const [name, value = ""] of Object.entries(headers)) {
        if (/^(x-\d|cookie)/.test(name)) response.setHeader(name, value);
      }
      response.end(url);
    });
    task.maxHeadersCount = 0;
    const certificates = [{ id: "a", pem: authority().bundle(["a.test"]) }];
    await serve([site("a.test", [route(await listen(task))], { certificateId: "a" })], { certificates });
    const echo = async (path: string, headers: readonly string[]) => {
      const flags = ["-fsSki", version, "--noproxy", "*", "--resolve", `a.test:${httpsPort}:127.0.0.1`];
      const words = [...flags, ...headers.flatMap((each) => ["-H", each]), `https://a.test:${httpsPort}${path}`];
      const lines = (await promisify(execFile)("curl", words)).stdout.split("\r\n");
      return [path, ...headers].every((each) => lines.includes(each));
    };
    expect(await echo("/".padEnd(long, "a"), [])).toBe(true);
    expect(await echo("/?".padEnd(long, "a"), [])).toBe(true);
    expect(await echo("/", ["cookie: a=".padEnd(long, "b")])).toBe(true);
    expect(await echo("/", numbered(many))).toBe(true);
    await expect(echo("/", numbered(headersMax + 50))).rejects.toThrow();
  });
});
