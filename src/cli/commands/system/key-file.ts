// The file with the key of a backup. The key has the form of an unlock key.
import { singleChunk } from "../../../base/index.ts";
import { CliError } from "../../errors.ts";
import type { Io } from "../../io.ts";
import { fileErrorText, fileFailure, readTextFile } from "../../text-file.ts";

/** The key travels in a header, because a query may end up in a log. */
export const keyHeader = "Skep-Unlock-Key";

export async function readKeyFile(file: string, io: Io): Promise<string> {
  const text = await readTextFile(file, io).catch((error: unknown) => {
    throw new CliError(fileErrorText(file, error), 1, error);
  });
  if (/^SWMKEY-1-[A-Za-z0-9+/]{43}$/.test(text.trim())) return text.trim();
  throw new CliError(`--key-file ${file}: the file must contain one key, which is SWMKEY-1- followed by 43 characters`);
}

export async function readOrMakeKeyFile(file: string, io: Io): Promise<string> {
  try {
    return await readKeyFile(file, io);
  } catch (error) {
    const cause = error instanceof CliError ? (error.cause as NodeJS.ErrnoException | undefined) : undefined;
    if (cause?.code !== "ENOENT") throw error;
  }
  const key = `SWMKEY-1-${Buffer.from(crypto.getRandomValues(new Uint8Array(32)))
    .toString("base64")
    .slice(0, 43)}`;
  await io.writeSecretFile(file, singleChunk(Buffer.from(`${key}\n`))).catch(fileFailure(file));
  return key;
}
