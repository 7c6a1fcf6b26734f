/**
 * Foundations shared by all areas, with no knowledge of Skep: the injected environment (clock, randomness, disk,
 * logging, metrics), typed errors and small utilities.
 *
 * Invariants: nothing here imports another area, and only `host/` accesses the real machine. Start at clock.ts.
 */

export { Ages, sortableMs } from "./ages.js";
export * from "./async.js";
export * from "./background-jobs.js";
export * from "./backoff.js";
export * from "./bytes.js";
export * from "./certificate.js";
export { childController } from "./child-controller.js";
export * from "./clock.js";
export * from "./component.js";
export * from "./deadlines.js";
export * from "./decode-text.js";
export * from "./der.js";
export * from "./disk.js";
export type * from "./environment.js";
export * from "./errors.js";
export * from "./escape.js";
export * from "./go-quote.js";
export * from "./ids.js";
export * from "./image.js";
export { imageStoreSocketOf } from "./image-store.js";
export * from "./invariant.js";
export * from "./ip.js";
export * from "./json.js";
export * from "./kept-volume.js";
export * from "./log.js";
export * from "./maps.js";
export * from "./merged-stream.js";
export * from "./metrics.js";
export * from "./nearest.js";
export * from "./nft-chains.js";
export * from "./owned-bytes.js";
export * from "./ports.js";
export * from "./program-output.js";
export * from "./quantities.js";
export * from "./queue.js";
export * from "./random.js";
export * from "./registry-credentials.js";
export * from "./split-command.js";
export * from "./stored-image.js";
export * from "./text.js";
export * from "./throttled-log.js";
export * from "./time-merge.js";
export { Upload, type UploadPiece } from "./upload.js";
export * from "./wake.js";
