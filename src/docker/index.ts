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

export { skepLabels } from "../model/index.ts";
export type * from "./access.ts";
export * from "./api-version.ts";
export type * from "./audit.ts";
export type * from "./backups/backups.ts";
export * from "./backups/restore.ts";
export * from "./capabilities.ts";
export {
  preserveClusterFields,
  preserveServiceFields,
  withoutCleared,
  withoutIgnoredFields,
} from "./client-version.ts";
export * from "./cluster.ts";
export type * from "./common.ts";
export * from "./compose-defaults.ts";
export type * from "./container.ts";
export * from "./convergence.ts";
export type * from "./convergence-report.ts";
export { differences } from "./differences.ts";
export * from "./enum-names.ts";
export type * from "./erasure.ts";
export type * from "./export.ts";
export type { Labels } from "./fields.ts";
export type * from "./host-access.ts";
export type * from "./images.ts";
export type * from "./insight.ts";
export * from "./jobs.ts";
export type * from "./journal.ts";
export { decodeLooseBase64, encodeUrlBase64 } from "./json/base64.ts";
export { objectAt, printJson, withFields } from "./json/edit.ts";
export { type Json, JsonNumber, JsonObject, parseJson } from "./json/parse.ts";
export { Reader } from "./json/reader.ts";
export { timeText, toJson } from "./json/write.ts";
export type * from "./login.ts";
export type * from "./monthly-usage.ts";
export type * from "./mount.ts";
export * from "./network.ts";
export * from "./node.ts";
export type { RunStatus } from "./one-off.ts";
export type * from "./overview.ts";
export {
  decodePayloadSpec,
  encodePayload,
  type Payload,
  type PayloadKind,
  type PayloadVersion,
  type Rotation,
} from "./payload.ts";
export type * from "./problems.ts";
export type * from "./project-files.ts";
export type * from "./projects.ts";
export type * from "./rebalance.ts";
export type { ConfigReference, FileTarget, SecretReference } from "./references.ts";
export * from "./releases.ts";
export * from "./service.ts";
export * from "./service-model.ts";
export * from "./service-rules.ts";
export * from "./service-spec.ts";
export { type Shape, shapeOf } from "./shapes.ts";
export * from "./sites.ts";
export * from "./stack.ts";
export type * from "./status.ts";
export type * from "./system.ts";
export * from "./task.ts";
export { countFailing, countTasks } from "./task-counts.ts";
export * from "./task-spec.ts";
export type * from "./usage.ts";
export * from "./volumes/archive.ts";
export * from "./volumes/directories.ts";
export * from "./volumes/move.ts";
export { type CopyPlace, copyRemedy, withNestedProblems } from "./volumes/problems.ts";
export * from "./volumes/record.ts";
export { copiesToPrune, copiesToRemove, isReachable } from "./volumes/removable.ts";
export * from "./volumes/volume.ts";
