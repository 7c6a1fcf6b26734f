// Downloads a file whose checksum is pinned, and caches it. curl does the transfer, because it follows the machine's
// proxy settings.
import { createHash } from "node:crypto";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { basename, join } from "node:path";
import { CliError } from "../errors.ts";
import type { Io, ProgramResult } from "../io.ts";
import { withRepeatedNotice } from "../slow-notice.ts";
import { transferMs } from "./package.ts";

export interface Download {
  readonly url: string;
  readonly sha256: string;
}

/** The timeout for a stalled download of Node.js or restic. */
const stalledMs = 60_000;

/** SKEP_DOWNLOAD_MIRROR is the URL of a directory that has the same file. */
export async function download({ url, sha256 }: Download, io: Io): Promise<Buffer> {
  const { XDG_CACHE_HOME: caches, HOME: home, SKEP_DOWNLOAD_MIRROR: mirror } = io.env;
  const directory = join(caches || join(home || homedir(), ".cache"), "skep/downloads");
  const name = basename(url);
  const path = join(directory, name);
  const cached = await readFile(path).catch(() => undefined);
  if (cached !== undefined && checksumOf(cached) === sha256) return cached;

  const source = mirror ? `${mirror.replace(/\/+$/, "")}/${name}` : url;
  const shown = source.replace(/\/\/[^/]*@/, "//");
  io.stderr.write(`Downloading ${shown}\n`);
  const { code, stdout, stderr } = await withRepeatedNotice(`downloading ${name}`, curl(source, io), io);
  if (code !== 0)
    throw new CliError(`cannot download ${shown}: ${stderr.trim()}\nTo use another source, set SKEP_DOWNLOAD_MIRROR.`);
  const bytes = Buffer.from(stdout, "latin1");
  const found = checksumOf(bytes);
  if (found !== sha256) throw new CliError(`${shown} does not match its checksum: expected ${sha256}, got ${found}`);
  // The cache is optional, and an incomplete file fails its checksum.
  await mkdir(directory, { recursive: true, mode: 0o700 })
    .then(() => writeFile(path, bytes))
    .catch(() => undefined);
  return bytes;
}

/** The URL goes to curl's input, because it may contain a password. */
function curl(url: string, io: Io): Promise<ProgramResult> {
  const seconds = `${stalledMs / 1000}`;
  const limits = ["--connect-timeout", seconds, "--speed-time", seconds];
  return io.runProgram(
    undefined,
    ["curl", "--fail", "--silent", "--show-error", "--location", "--write-out", "", ...limits, "--config", "-"],
    { input: `url = ${JSON.stringify(url)}\n`, encoding: "latin1", timeoutMs: transferMs },
  );
}

function checksumOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}
