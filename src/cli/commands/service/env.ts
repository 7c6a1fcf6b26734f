// `--env` and `--env-file`. A name without a value gets it from the environment of the command.
import { decodeMarkingInvalid, hasInvalidBytes, invalidBytesText } from "../../../base/index.js";
import { CliError } from "../../errors.js";
import { fileFailure, readTextFile } from "../../text-file.js";
import type { World } from "../../world.js";
import { lastOfEachName } from "./container-lists.js";

export async function environment(
  given: readonly string[],
  files: readonly string[],
  world: World,
): Promise<readonly string[]> {
  const fromFiles: string[] = [];
  for (const file of files) fromFiles.push(...(await readEnvFile(file, world)));
  return lastOfEachName([...fromFiles, ...parseEnvironment(given, world)]);
}

export function parseEnvironment(given: readonly string[], world: World): readonly string[] {
  return given.map((entry) => resolveEnvEntry(entry, world) ?? entry);
}

function resolveEnvEntry(entry: string, world: World): string | undefined {
  if (entry.includes("=")) return entry;
  const value = world.env[entry];
  return value === undefined ? undefined : `${entry}=${value}`;
}

async function readEnvFile(file: string, world: World): Promise<string[]> {
  const text = await readTextFile(file, world, decodeMarkingInvalid).catch(fileFailure(file));
  const entries: string[] = [];
  for (const [index, raw] of text.split("\n").entries()) {
    const line = raw.replace(/\r$/, "").replace(/^\s+/, "");
    if (line === "" || line.startsWith("#")) continue;
    if (hasInvalidBytes(line)) throw new CliError(`${file}: line ${index + 1} ${invalidBytesText}`);
    const name = line.split("=")[0] ?? "";
    if (name === "") throw new CliError(`invalid env file (${file}): no variable name on line '${line}'`);
    if (/\s/.test(name))
      throw new CliError(`invalid env file (${file}): variable '${name}' contains whitespaces (line ${index + 1})`);
    const entry = resolveEnvEntry(line, world);
    if (entry !== undefined) entries.push(entry);
  }
  return entries;
}
