/**
 * Docker's JSON formats: one table per object, giving each field's name, type, API version and location in the model.
 *
 * Invariants:
 * DJ1 Only this area maps the fields of Docker's objects to the model.
 * DJ2 Each field is declared in one table, from which its decoder, encoder, key order, type and template field derive.
 * DJ3 A table that omits a model field does not compile.
 * DJ4 Objects round-trip: sending one back exactly as it was received changes nothing.
 *
 * Start at service-spec.ts; table.ts and fields.ts provide the building blocks.
 */

export { skepLabels } from "../model/index.js";
export type * from "./access.js";
export * from "./api-version.js";
export type * from "./audit.js";
export type * from "./backups/backups.js";
export * from "./backups/restore.js";
export * from "./capabilities.js";
export {
  preserveClusterFields,
  preserveServiceFields,
  withoutCleared,
  withoutIgnoredFields,
} from "./client-version.js";
export * from "./cluster.js";
export type * from "./common.js";
export * from "./compose-defaults.js";
export type * from "./container.js";
export * from "./convergence.js";
export * from "./defaults.js";
export { differences } from "./differences.js";
export * from "./enum-names.js";
export type { Labels } from "./fields.js";
export type * from "./host-access.js";
export type * from "./images.js";
export type * from "./insight.js";
export * from "./jobs.js";
export type * from "./journal.js";
export { decodeLooseBase64, encodeUrlBase64 } from "./json/base64.js";
export { objectAt, printJson, withFields } from "./json/edit.js";
export { type Json, JsonNumber, JsonObject, parseJson } from "./json/parse.js";
export { Reader } from "./json/reader.js";
export { timeText, toJson } from "./json/write.js";
export type * from "./login.js";
export type * from "./mount.js";
export * from "./network.js";
export * from "./node.js";
export type { RunStatus } from "./one-off.js";
export type * from "./overview.js";
export {
  decodePayloadSpec,
  encodePayload,
  type Payload,
  type PayloadKind,
  type PayloadVersion,
  type Rotation,
} from "./payload.js";
export type * from "./problems.js";
export type * from "./project-files.js";
export type * from "./projects.js";
export type * from "./rebalance.js";
export type { ConfigReference, FileTarget, SecretReference } from "./references.js";
export * from "./releases.js";
export * from "./service.js";
export * from "./service-model.js";
export * from "./service-rules.js";
export * from "./service-spec.js";
export { type Shape, shapeOf } from "./shapes.js";
export * from "./sites.js";
export * from "./stack.js";
export type * from "./status.js";
export type * from "./system.js";
export * from "./task.js";
export { countFailing, countTasks } from "./task-counts.js";
export * from "./task-spec.js";
export type * from "./usage.js";
export * from "./volumes/archive.js";
export * from "./volumes/directories.js";
export * from "./volumes/move.js";
export { type CopyPlace, copyRemedy, withNestedProblems } from "./volumes/problems.js";
export * from "./volumes/record.js";
export { copiesToPrune, copiesToRemove, isReachable } from "./volumes/removable.js";
export * from "./volumes/volume.js";
