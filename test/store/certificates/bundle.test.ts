import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import * as fc from "fast-check";
import { afterAll, describe, expect, test } from "vitest";
import { TextError } from "../../../src/base/index.ts";
import { coversName, readCertificateBundle } from "../../../src/store/index.ts";
import { has, needs } from "../../support/programs.ts";
import { ecKey } from "../../support/roots.ts";
import { namingIssuer, SiteAuthority } from "../../support/site-certificates.ts";

describe(...needs(["openssl"], "own certificates"), () => {
  if (!has("openssl")) return;
  const directory = mkdtempSync(join(tmpdir(), "skep-bundle-"));
  afterAll(() => rmSync(directory, { recursive: true }));

  const authority = new SiteAuthority(directory);
  const { certificate, key } = authority.issue(["Shop.example.com", "*.apps.example.com"]);
  const root = authority.root.certificate;
  const intermediate = authority.intermediate.certificate;
  const other = authority.issue(["other.example.com"]);
  const whole = certificate + intermediate + key;
  const read = (text: string | Buffer) => readCertificateBundle(Buffer.from(text));
  const sec1 = createPrivateKey(key).export({ type: "sec1", format: "pem" }).toString();
  const parameters = "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n";

  describe("a file with chain and key", () => {
    test.each<[string, string | Buffer]>([
      ["the usual order", whole],
      ["the key first, the chain backwards, and the root", key + root + intermediate + certificate],
      ["the leaf twice, and a foreign certificate", other.certificate + certificate + whole],
      ["a BOM and CRLF", `\uFEFF${whole.replaceAll("\n", "\r\n")}`],
      ["UTF-16", Buffer.from(`\uFEFF${whole}`, "utf16le")],
      ["no newline after any block", certificate.trim() + intermediate.trim() + key.trim()],
      ["indented lines and text between the blocks", `Bag Attributes\n${whole}`.replaceAll("\n", "\n  ")],
      ["escaped newlines", JSON.stringify(whole)],
      ["the key of openssl ecparam", parameters + sec1 + certificate + intermediate],
    ])("is read with %s", (_, file) => {
      expect(read(file)).toMatchObject({ chain: certificate + intermediate, key });
    });

    test("lacks its issuer only if the leaf names one that the file does not have", () => {
      const leaf = authority.issue(["shop.example.com"], namingIssuer);
      const files = [leaf.certificate + leaf.key, leaf.certificate + leaf.key + intermediate, certificate + key];
      expect(files.map((file) => read(file).lacksIssuer)).toEqual([true, undefined, undefined]);
    });

    test("is read with an RSA key in the old format", () => {
      const rsa = authority.issue(["shop.example.com"], ["-newkey", "rsa:2048"]);
      const old = createPrivateKey(rsa.key).export({ type: "pkcs1", format: "pem" }).toString();
      expect(read(old + rsa.certificate).key).toBe(rsa.key);
    });

    test("is refused with an unknown kind of signature", () => {
      const { raw } = new X509Certificate(certificate);
      const ecdsa = Buffer.from("06082a8648ce3d0403", "hex");
      raw.writeUInt8(99, raw.lastIndexOf(ecdsa) + ecdsa.length);
      expect(() => read(new X509Certificate(raw).toString() + key)).toThrow(/browsers reject a signature/);
    });

    const locked = { format: "pem", cipher: "aes-128-cbc", passphrase: "secret" } as const;
    test.each<[string | Buffer, RegExp]>([
      [certificate, /no PEM private key/],
      [key, /no PEM certificate/],
      [certificate + other.key, /does not match any of its certificates/],
      [whole.slice(0, -30), /truncated/],
      [certificate.replace(/\n.*\n/, "\n") + key, /certificate number 1 is corrupt/],
      [certificate + key.replace(/\n.*\n/, "\n"), /private key is corrupt/],
      [
        certificate +
          createPrivateKey(key)
            .export({ type: "pkcs8", ...locked })
            .toString(),
        /has a passphrase/,
      ],
      [
        certificate +
          createPrivateKey(key)
            .export({ type: "sec1", ...locked })
            .toString(),
        /has a passphrase/,
      ],
      [Buffer.from([0x30, 0x82, 1, 0]), /binary: convert it to PEM/],
      [authority.bundle(["a.example.com"], ["-newkey", "rsa:1024"]), /at least 2048 bits/],
      [authority.bundle(["a.example.com"], [...ecKey(), "-sha1"]), /instead of SHA-1/],
      [certificate.repeat(16) + key, /more than 16 PEM blocks/],
    ])("is refused with its fault (%#)", (file, fault) => {
      expect(() => read(file)).toThrow(fault);
    });

    test("is read or refused with a sentence, whichever byte of the leaf is wrong", () => {
      const leaf = authority.issue(["shop.example.com"], namingIssuer);
      const { raw } = new X509Certificate(leaf.certificate);
      const errors = [...raw].flatMap((byte, at) => {
        const body = Buffer.from(raw.with(at, byte ^ 0x10)).toString("base64");
        try {
          read(`-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n${intermediate}${leaf.key}`);
          return [];
        } catch (error) {
          return error instanceof TextError ? [] : `${at}: ${String(error)}`;
        }
      });
      expect(errors).toEqual([]);
    });

    test("is either refused or usable for TLS after any damage", async () => {
      const damage = fc.tuple(fc.nat(whole.length), fc.nat(3), fc.string({ maxLength: 3 }));
      const property = fc.property(damage, ([at, cut, put]) => {
        try {
          const bundle = read(whole.slice(0, at) + put + whole.slice(at + cut));
          createSecureContext({ cert: bundle.chain, key: bundle.key });
        } catch (error) {
          expect(error).toBeInstanceOf(TextError);
        }
      });
      await fc.assert(property, { numRuns: 300 });
    });
  });

  test.each([
    ["shop.example.com", true],
    ["a.apps.example.com", true],
    ["*.apps.example.com", true],
    ["a.b.apps.example.com", false],
    ["apps.example.com", false],
    ["*.example.com", false],
  ])("the certificate covers %s: %s", (name, isCovered) => {
    expect(coversName(read(whole), name)).toBe(isCovered);
  });
});
