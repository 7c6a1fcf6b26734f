// The audit against a registry on loopback, which has one advisory or none.

import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const advisory = { id: 1, title: "Bad", url: "https://example.com/1", severity: "high", vulnerable_versions: "<2" };

test.each([
  ["fails for a bundled library", { bundled: [advisory] }, 1, "bundled: high: Bad (https://example.com/1)"],
  ["passes for a tool that is not bundled", { tool: [advisory] }, 0, "no advisory for the 1 bundled libraries"],
  ["fails if the registry gives no advisories", undefined, 1, "the registry gave no advisories"],
])("the audit %s", async (_, advisories, code, text) => {
  const registry = createServer(({ method, url = "" }, response) => {
    const answer = method === "POST" ? advisories : { name: url.slice(1), versions: {} };
    response.writeHead(answer ? 200 : 405, { "content-type": "application/json" }).end(JSON.stringify(answer ?? {}));
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void registry.close());
  await once(registry, "listening");
  const cwd = project();
  const url = `http://127.0.0.1:${(registry.address() as AddressInfo).port}`;
  const args = [resolve("scripts/audit.mjs"), "--registry", url, "--cache", join(cwd, "cache"), "--no-update-notifier"];
  const result = await new Promise((done) =>
    execFile(process.execPath, args, { cwd }, (error, stdout, stderr) => done([error?.code ?? 0, stdout + stderr])),
  );
  expect(result).toEqual([code, expect.stringContaining(text)]);
});

function project(): string {
  const directory = mkdtempSync(join(tmpdir(), "skep-audit-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const manifest = { name: "a", devDependencies: { bundled: "1.0.0", tool: "1.0.0" } };
  const entry = { version: "1.0.0", dev: true };
  const packages = { "": manifest, "node_modules/bundled": entry, "node_modules/tool": entry };
  const files = {
    "package.json": manifest,
    "package-lock.json": { lockfileVersion: 3, packages },
    "dist/inputs.json": ["src/a.ts", "node_modules/bundled/index.js"],
  };
  mkdirSync(join(directory, "dist"));
  for (const [name, json] of Object.entries(files)) writeFileSync(join(directory, name), JSON.stringify(json));
  return directory;
}
