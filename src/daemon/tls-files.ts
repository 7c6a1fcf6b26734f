// Reads the files of `--tlsverify`.

import { readFileSync } from "node:fs";
import { decodePemWith, messageOf, type PemKind, SwarmError } from "../base/index.js";

type TlsFiles = Readonly<Record<"ca" | "cert" | "key", string>>;

/** Takes the paths and returns the contents. */
export function readTlsFiles({ ca, cert, key }: TlsFiles): TlsFiles {
  return {
    ca: read("--tlscacert", ca, "certificate"),
    cert: read("--tlscert", cert, "certificate"),
    key: read("--tlskey", key, "private key"),
  };
}

function read(flag: string, path: string, kind: PemKind): string {
  try {
    return decodePemWith(kind, readFileSync(path));
  } catch (error) {
    throw new SwarmError("InvalidArgument", `cannot read ${flag} ${path}: ${messageOf(error)}`, { cause: error });
  }
}
