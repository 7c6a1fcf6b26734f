// Downloads the files that an earlier deploy has sent.

import { gunzipSync } from "node:zlib";
import { readAll } from "../../base/index.js";
import { sentBytesMax } from "../../model/index.js";
import type { CommandContext } from "../command.js";
import { CliError, DaemonError } from "../errors.js";
import { retryDuringOutage } from "../progress/wait.js";
import { type Contents, unpack } from "./archive.js";

/** Leaves room for the archive's headers. */
const blobBytesMax = 2 * sentBytesMax;

/** Undefined: no manager has the image any more, or the leader runs 0.6 and cannot serve it. */
export async function downloadContents(
  name: string,
  stack: string,
  { client, io }: CommandContext,
): Promise<Contents | undefined> {
  const download = async (part: "config" | "layer"): Promise<Buffer> => {
    const { body } = await client.stream("/skep/v1/images/files", { query: { stack, name, part } });
    const packed = await readAll(body, blobBytesMax, () => new CliError(`the image ${name} is too large`));
    return gunzipSync(packed, { maxOutputLength: blobBytesMax });
  };
  try {
    return await unpack(...(await retryDuringOutage(() => Promise.all([download("config"), download("layer")]), io)));
  } catch (error) {
    if (error instanceof DaemonError && error.status === 404) return undefined;
    throw error;
  }
}
