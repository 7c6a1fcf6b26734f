/**
 * Foundations shared by all areas, with no knowledge of Skep: the injected environment (clock, randomness, disk,
 * logging, metrics), typed errors and small utilities.
 *
 * Invariants: nothing here imports another area, and only `host/` accesses the real machine. Start at clock.ts.
 */

export { Ages, sortableMs } from "./ages.ts";
export * from "./async.ts";
export * from "./background-jobs.ts";
export * from "./backoff.ts";
export * from "./bytes.ts";
export * from "./certificate.ts";
export { childController } from "./child-controller.ts";
export * from "./clock.ts";
export * from "./component.ts";
export * from "./deadlines.ts";
export * from "./decode-text.ts";
export * from "./der.ts";
export * from "./disk.ts";
export type * from "./environment.ts";
export * from "./errors.ts";
export * from "./escape.ts";
export * from "./go-quote.ts";
export * from "./ids.ts";
export * from "./image.ts";
export { imageStoreSocketOf } from "./image-store.ts";
export * from "./invariant.ts";
export * from "./ip.ts";
export * from "./json.ts";
export * from "./kept-volume.ts";
export * from "./log.ts";
export * from "./maps.ts";
export * from "./merged-stream.ts";
export * from "./metrics.ts";
export * from "./nearest.ts";
export * from "./nft-chains.ts";
export * from "./owned-bytes.ts";
export * from "./pem-file.ts";
export * from "./ports.ts";
export * from "./program-output.ts";
export * from "./quantities.ts";
export * from "./queue.ts";
export * from "./random.ts";
export * from "./registry-credentials.ts";
export * from "./split-command.ts";
export * from "./stored-image.ts";
export * from "./text.ts";
export * from "./throttled-log.ts";
export * from "./time-merge.ts";
export { Upload, type UploadPiece } from "./upload.ts";
export * from "./wake.ts";
