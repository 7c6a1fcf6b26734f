// Checks the restic that goes into a release, without running it, because it may be for another architecture.
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { architectures, readElf } from "./node.mjs";

/** Returns the program and its licence. Throws if it would not make backups on a host of `arch`. */
export function readRestic(path, arch) {
  const given = statSync(path, { throwIfNoEntry: false })?.isDirectory() ? join(path, "restic") : path;
  if (!existsSync(given)) throw new Error(`${given} does not exist`);
  const bytes = readFileSync(given);
  const elf = readElf(bytes);
  if (elf?.machine !== architectures[arch].machine) throw new Error(`${given} is no Linux program for ${arch}`);
  if (!bytes.includes("restic") || !bytes.includes("stdin-from-command")) {
    throw new Error(`${given} is not restic 0.17 or newer`);
  }
  if (elf.libraries.length > 0) {
    throw new Error(`${given} needs ${elf.libraries.join(", ")}, which hosts may lack: use a build of restic.net`);
  }
  const licence = join(dirname(given), "LICENSE");
  if (!existsSync(licence) || !readFileSync(licence, "utf8").includes("Alexander Neumann")) {
    throw new Error(`restic's licence is missing: it belongs in ${licence}`);
  }
  return { program: realpathSync(given), licence: realpathSync(licence) };
}
