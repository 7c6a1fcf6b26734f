// A cache on the user's machine of the images that were built or pushed for a stack. It only saves time: a lost or
// damaged file costs one full export.

import { mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isDigest, isRecord, singleChunk, tryParseJson } from "../../base/index.ts";
import type { Io } from "../io.ts";
import { readTextFile } from "../text-file.ts";
import { type Builder, buildxCommands } from "./builder.ts";
import type { Layer } from "./exported-image.ts";

/** Built or pushed images of a stack that the CLI remembers. */
const entriesMax = 200;

export interface Memory {
  /** The builders that export directories, by `DockerCli.builderName`. */
  readonly builders: Map<string, Builder["buildx"]>;
  /** The layers of the last build, by its tag. */
  readonly layers: Map<string, readonly Layer[]>;
  /** The digest of an image's config, by the image's id. The containerd store does not tell it. */
  readonly configs: Map<string, string>;
}

/** Lends the stack's memory to `use`, and stores the changes, also after a failure. */
export async function withMemory<T>(stack: string, io: Io, use: (memory: Memory) => Promise<T>): Promise<T> {
  const { XDG_CACHE_HOME: cache, HOME: home } = io.env;
  const directory = cache || (home && join(home, ".cache"));
  if (!directory) return use(parseMemory(""));
  const path = join(directory, "skep", "images", `${stack || "_"}.json`);
  const memory = parseMemory(await readTextFile(path, io).catch(() => ""));
  const before = textOf(memory);
  try {
    return await use(memory);
  } finally {
    const text = textOf(memory);
    // Hashes are secret. A CI job may have no home that it can write.
    if (text !== before)
      await mkdir(dirname(path), { recursive: true })
        .then(() => io.writeSecretFile(path, singleChunk(Buffer.from(text))))
        .catch(() => undefined);
  }
}

/** Leaves out each entry that is not sound. */
export function parseMemory(text: string): Memory {
  const json = tryParseJson(text);
  const part = <T>(name: keyof Memory, isSound: (value: unknown) => value is T): Map<string, T> => {
    const entries = isRecord(json) && isRecord(json[name]) ? Object.entries(json[name]) : [];
    return new Map(entries.filter((entry): entry is [string, T] => isSound(entry[1])));
  };
  const isLayer = (each: unknown): boolean => isRecord(each) && isDigest(each["packed"]) && isDigest(each["unpacked"]);
  return {
    builders: part("builders", (value): value is Builder["buildx"] => buildxCommands.some((each) => each === value)),
    layers: part("layers", (value): value is Layer[] => Array.isArray(value) && value.every(isLayer)),
    configs: part("configs", isDigest),
  };
}

function textOf(memory: Memory): string {
  return JSON.stringify(memory, (_, value: unknown) =>
    value instanceof Map ? (Object.fromEntries([...value].slice(-entriesMax)) as unknown) : value,
  );
}
