// Compresses a chunk of an image layer with gzip, in zlib's thread pool.

import { promisify } from "node:util";
import { constants, deflateRawSync, gzip, type ZlibOptions } from "node:zlib";

const slackBytes = 1_024;
const sampleCount = 4;
const sampleBytes = 8 * 1024;
/** `matching` also searches for repetitions, and `coding` only shortens the frequent bytes. */
const matching: ZlibOptions = { level: 1 };
const coding: ZlibOptions = { level: 1, strategy: constants.Z_HUFFMAN_ONLY };

/** `bytes` must not change until it resolves. */
export function gzipMember(bytes: Buffer): Promise<Buffer> {
  // With room for all of its output, zlib needs no turn of the event loop.
  return promisify(gzip)(bytes, { ...optionsFor(bytes), chunkSize: bytes.length + slackBytes });
}

/**
 * Searches for repetitions only if that saves 2% on a sample, or if the chunk is too small to sample. In pictures,
 * archives and hashes, the search takes two thirds of the time, and saves nothing.
 */
function optionsFor(bytes: Buffer): ZlibOptions {
  const step = Math.floor(bytes.length / sampleCount);
  if (step < 8 * sampleBytes) return matching;
  const parts = Array.from({ length: sampleCount }, (_, at) => bytes.subarray(at * step, at * step + sampleBytes));
  const sample = Buffer.concat(parts);
  return deflateRawSync(sample, matching).length < 0.98 * deflateRawSync(sample, coding).length ? matching : coding;
}
