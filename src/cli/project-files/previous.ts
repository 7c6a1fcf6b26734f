// Downloads the files that an earlier deploy has sent.

import { gunzipSync } from "node:zlib";
import { readAll } from "../../base/index.js";
import type { StoredImage } from "../../docker/index.js";
import { sentBytesMax } from "../../model/index.js";
import type { CommandContext } from "../command.js";
import { CliError, DaemonError } from "../errors.js";
import { retryDuringOutage } from "../progress/wait.js";
import { unpack } from "./archive.js";
import type { Previous } from "./selection.js";

/** Leaves room for the archive's headers. */
const blobBytesMax = 2 * sentBytesMax;

/** Undefined: no manager has the image any more, or the leader runs 0.6 and cannot serve it. */
export async function downloadContents(
  name: string,
  stack: string,
  { client, io }: CommandContext,
): Promise<Previous | undefined> {
  const download = async (part: "config" | "layer"): Promise<Buffer> => {
    const { body } = await client.stream("/skep/v1/images/files", { query: { stack, name, part } });
    const packed = await readAll(body, blobBytesMax, () => new CliError(`the image ${name} is too large`));
    return gunzipSync(packed, { maxOutputLength: blobBytesMax });
  };
  try {
    const parts = await retryDuringOutage(() => Promise.all([download("config"), download("layer")]), io);
    const contents = await unpack(...parts);
    // Only the time can tell whose files these are.
    if (contents.senders && ![...contents.senders.values()].includes("")) return contents;
    const [stored] = await client.get<StoredImage[]>("/skep/v1/images", { query: { name } });
    return { ...contents, sentMs: stored && Date.parse(stored.CreatedAt) };
  } catch (error) {
    if (error instanceof DaemonError && error.status === 404) return undefined;
    throw error;
  }
}
