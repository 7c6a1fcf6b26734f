// Reads the manifest of an archive. Anyone may have written it, so every name is checked before it is used.

import { isDigest, isRecord, parseImage, readAll, tryParseJson } from "../../base/index.ts";
import { isDirectoryPath, isVolumeName } from "../../model/index.ts";
import { CliError } from "../errors.ts";
import { blobName, type Manifest, manifestName } from "./layout.ts";
import type { VerifiedArchive } from "./tar.ts";

/** @limit Stacks: size of the manifest and of the Compose file in an exported archive */
const textBytesMax = 16 * 1024 * 1024;

type Check = (value: unknown) => boolean;

export async function readText(archive: VerifiedArchive, name: string): Promise<string> {
  return String(
    await readAll(archive.read(name), textBytesMax, () => new CliError(`${name} in the archive is too large`)),
  );
}

export async function readManifest(archive: VerifiedArchive): Promise<Manifest> {
  const json = tryParseJson(await readText(archive, manifestName));
  const has = (name: string, type: string): boolean => archive.entries.get(name)?.type === type;
  const text =
    (check: (text: string) => boolean): Check =>
    (value) =>
      typeof value === "string" && check(value);
  const list =
    (check: Check): Check =>
    (value) =>
      Array.isArray(value) && value.every(check);
  const record =
    (checks: Record<string, Check>): Check =>
    (value) =>
      isRecord(value) && Object.entries(checks).every(([name, check]) => check(value[name]));
  const blob = text((digest) => isDigest(digest) && has(blobName(digest), "file"));
  const isOwnPath = (path: string): boolean => path.startsWith("./files/") && isDirectoryPath(path.slice(1));
  const fields: Record<keyof Manifest, Check> = {
    Format: (format) => format === 1,
    Name: text((name) => /^[a-zA-Z0-9][\w-]*$/.test(name)),
    Defaults: (word) => word === "swarm" || word === "compose",
    Data: list(
      record({
        Parts: text((name) => name.startsWith("data/") && has(name, "directory")),
        Target: text((name) => isOwnPath(name) || isVolumeName(name)),
      }),
    ),
    Images: list(
      record({
        Name: text((name) => parseImage(name)?.tag !== undefined),
        Platforms: list(record({ Config: blob, Layers: list(blob) })),
      }),
    ),
  };
  const [odd] = Object.entries(fields).find(([name, check]) => !isRecord(json) || !check(json[name])) ?? [];
  if (odd === "Format")
    throw new CliError("the archive is not from 'skep stack export', or is from a later release of Skep");
  if (odd) throw new CliError(`${manifestName} in the archive has an invalid ${odd}`);
  return json as Manifest;
}
