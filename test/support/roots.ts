// Roots as users make them with openssl.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface PemFiles {
  readonly certificate: string;
  readonly key: string;
  readonly certificateFile: string;
  readonly keyFile: string;
}

export const ecKey = (curve = "P-256"): readonly string[] => [
  "-newkey",
  "ec",
  "-pkeyopt",
  `ec_paramgen_curve:${curve}`,
];

/** `flags` are further flags of `openssl req -x509`. They must name a key. */
export function opensslCertificate(directory: string, name: string, flags: readonly string[] = ecKey()): PemFiles {
  const certificateFile = join(directory, `${name}.crt`);
  const keyFile = join(directory, `${name}.key`);
  const fixed = ["req", "-x509", "-nodes", "-utf8", "-days", "3650", "-subj", `/O=Bücher, Inc./CN=${name}`];
  execFileSync("openssl", [...fixed, "-out", certificateFile, "-keyout", keyFile, ...flags], { stdio: "pipe" });
  const certificate = readFileSync(certificateFile, "utf8");
  const key = readFileSync(keyFile, "utf8");
  return { certificate, key, certificateFile, keyFile };
}

/** A certificate from `root` for a server at this address. */
export function serverCertificate(directory: string, root: PemFiles, ip: string): PemFiles {
  const signed = ["-CA", root.certificateFile, "-CAkey", root.keyFile];
  const extensions = ["-addext", `subjectAltName=IP:${ip}`, "-addext", "basicConstraints=CA:FALSE"];
  return opensslCertificate(directory, "server", [...ecKey(), ...signed, ...extensions]);
}
