import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readTlsFiles } from "../../src/daemon/tls-files.js";
import { testCertificate } from "../api/certificate.js";

const folder = mkdtempSync(join(tmpdir(), "skep-tls-files-"));
afterAll(() => rmSync(folder, { recursive: true }));

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

const cert = file("cert", testCertificate);
const good = { ca: cert, cert, key: file("key", "-----BEGIN EC PRIVATE KEY-----\n") };

test.each(["", "\ufeff", "\n", "404 Not Found"])("a file with only %j is refused", (content) => {
  const bad = file("bad", content);
  expect(() => readTlsFiles({ ...good, ca: bad })).toThrow(`--tlscacert ${bad}: it has no PEM certificate`);
  expect(() => readTlsFiles({ ...good, cert: bad })).toThrow(`--tlscert ${bad}: it has no PEM certificate`);
  expect(() => readTlsFiles({ ...good, key: bad })).toThrow(`--tlskey ${bad}: it has no PEM private key`);
});

test("a key in place of the CA is refused", () => {
  expect(() => readTlsFiles({ ...good, ca: good.key })).toThrow("it has no PEM certificate");
});

test("a CA file from Windows is read", () => {
  const text = `Bag Attributes\n${testCertificate}`.replaceAll("\n", "\r\n");
  expect(readTlsFiles({ ...good, ca: file("ca", Buffer.from(`\ufeff${text}`, "utf16le")) }).ca).toBe(text);
});
