// `--env` and `--env-file`. A name without a value gets it from the environment of the command.
import { decodeLeniently, hasInvalidBytes, invalidBytesText } from "../../../base/index.ts";
import { CliError } from "../../errors.ts";
import type { Io } from "../../io.ts";
import { fileFailure, readTextFile } from "../../text-file.ts";
import { lastOfEachName } from "./container-lists.ts";

export async function environment(
  given: readonly string[],
  files: readonly string[],
  io: Io,
): Promise<readonly string[]> {
  const fromFiles: string[] = [];
  for (const file of files) fromFiles.push(...(await readEnvFile(file, io)));
  return lastOfEachName([...fromFiles, ...parseEnvironment(given, io)]);
}

export function parseEnvironment(given: readonly string[], io: Io): readonly string[] {
  return given.map((entry) => resolveEnvEntry(entry, io) ?? entry);
}

function resolveEnvEntry(entry: string, io: Io): string | undefined {
  if (entry.includes("=")) return entry;
  const value = io.env[entry];
  return value === undefined ? undefined : `${entry}=${value}`;
}

async function readEnvFile(file: string, io: Io): Promise<string[]> {
  const text = await readTextFile(file, io, decodeLeniently).catch(fileFailure(file));
  const entries: string[] = [];
  for (const [index, raw] of text.split("\n").entries()) {
    const line = raw.replace(/\r$/, "").replace(/^\s+/, "");
    if (line === "" || line.startsWith("#")) continue;
    if (hasInvalidBytes(line)) throw new CliError(`${file}: line ${index + 1} ${invalidBytesText}`);
    const name = line.split("=")[0] ?? "";
    const invalid = (fault: string) => new CliError(`invalid env file (${file}): ${fault} (line ${index + 1})`);
    if (name === "") throw invalid("no variable name on line '=…'");
    if (/\s/.test(name)) throw invalid(`variable '${withoutValue(name)}' contains whitespaces`);
    const entry = resolveEnvEntry(line, io);
    if (entry !== undefined) entries.push(entry);
  }
  return entries;
}

/** Cuts off what follows the name in a line such as `PASSWORD: value`. Docker quotes it, but it may be secret. */
function withoutValue(text: string): string {
  const name = /^(?:export\s+)?[\w.-]*[:\s]*/.exec(text)?.[0] ?? "";
  return name === text ? name : `${name}…`;
}
