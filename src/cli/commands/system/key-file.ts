// The file with the key of a backup. The key has the form of an unlock key.
import { singleChunk } from "../../../base/index.js";
import { CliError } from "../../errors.js";
import { fileErrorText, fileFailure, readTextFile } from "../../text-file.js";
import type { World } from "../../world.js";

export async function readKeyFile(file: string, world: World): Promise<string> {
  const text = await readTextFile(file, world).catch((error: unknown) => {
    throw new CliError(fileErrorText(file, error), 1, error);
  });
  if (/^SWMKEY-1-[A-Za-z0-9+/]{43}$/.test(text.trim())) return text.trim();
  throw new CliError(`--key-file ${file}: the file must contain one key, which is SWMKEY-1- followed by 43 characters`);
}

export async function readOrMakeKeyFile(file: string, world: World): Promise<string> {
  try {
    return await readKeyFile(file, world);
  } catch (error) {
    const cause = error instanceof CliError ? (error.cause as NodeJS.ErrnoException | undefined) : undefined;
    if (cause?.code !== "ENOENT") throw error;
  }
  const key = `SWMKEY-1-${Buffer.from(crypto.getRandomValues(new Uint8Array(32)))
    .toString("base64")
    .slice(0, 43)}`;
  await world.writeSecretFile(file, singleChunk(Buffer.from(`${key}\n`))).catch(fileFailure(file));
  return key;
}
