/**
 * The cluster's state: tables in memory that only replicated entries change. The loops of a manager meet here and
 * nowhere else.
 *
 * What must stay true:
 * S1  `view` sees exactly the applied state; `update` decides on exactly that state plus its own writes.
 * S2  every entry continues the version it was made on, so every member holds the same rows with the same versions.
 * S3  a row is never changed, only replaced; a row that somebody read stays as it was.
 * S4  a repeated API write gets the answer of the first one.
 * S5  a rejected write says what happened: NotLeader (nothing) or UnknownOutcome (it may yet be committed).
 *
 * Start at store.ts; draft.ts holds transactions, watch.ts tells loops what was committed, schema.ts lists the tables.
 */

export { confinementOf, serviceConfinement } from "./access.js";
export { addressCapacity, usesAtLeastAddresses } from "./addresses.js";
export {
  type AgentFeature,
  type AgentRequirement,
  agentCan,
  agentRequirementOf,
  firstLevels,
  oldestRunningLevel,
  tooOldText,
} from "./agent-features.js";
export { backupRecordOf, passSourceOn, raiseGeneration } from "./backups/backups.js";
export { type BackupPlan, backupPlansOf, dumpedVolumeOf, hasUnconfirmedData, savesFolder } from "./backups/plans.js";
export { type AccountBinding, accountBindingOf, checkAccountBinding } from "./certificates/binding.js";
export { type CertificateBundle, coversName, type NamedBundle, readCertificateBundle } from "./certificates/bundle.js";
export {
  acmeAccountId,
  acmeThumbprintOf,
  type CertifiedName,
  certificateFor,
  certificateStateOf,
  checkOwnCertificate,
  needsChallenges,
} from "./certificates/certificates.js";
export { type ControlLoop, type LoopModules, runControlLoop, type WriterModules } from "./control-loop.js";
export type { Transaction } from "./draft.js";
export { ChangeTooLarge } from "./entry.js";
export {
  asStored,
  clusterLevel,
  levelTooLowError,
  mayWrite,
  newestLevel,
  nodeLevel,
  requireAllFieldsWritable,
  requireLevel,
  requireWritable,
} from "./format.js";
export { findImage, imageIdOf, imageIdsOf, laysOneFile, revisionsByImage } from "./images.js";
export {
  autoscaledReplicasAfterRollback,
  networkLackingNodeAddress,
  nodeNameById,
  predecessorOf,
  revisionOf,
  scaledSpecOf,
  servingTaskBeside,
  specOf,
  taskSpecOf,
} from "./joins.js";
export { lastGoodRevisionOf } from "./last-good.js";
export { LeaderLoop } from "./leader-loop.js";
export { isLeadershipLost, NotLeader, type ReplicatedLog, UnknownOutcome } from "./log.js";
export { mappedView } from "./mapped-view.js";
export { ingressOf, isMeshUsed, networkIdsOf, portHolders, publisherOfPort } from "./mesh.js";
export { previewOf, previewsIn, withPreviews } from "./previews.js";
export { existingStacks, isReleased, releaseId, releasesOf } from "./releases.js";
export {
  type AnyRow,
  anyManager,
  nameKey,
  type Rows,
  revisionId,
  slotKey,
  slotKeyOf,
  type TableName,
  tableNames,
} from "./schema.js";
export * from "./sites/protection.js";
export * from "./sites/protection-by-labels.js";
export { sitePayloadOf, siteRulesOf } from "./sites/rules.js";
export { claimsOfRevision, type ServiceClaim, type Site, sitesOf } from "./sites/sites.js";
export { Store, type Writer } from "./store.js";
export { lacksNode, type PullState, pullingNodeFor, pullStateOf, successorToPullFor } from "./successors.js";
export { Turns } from "./turns.js";
export type { View } from "./view.js";
export { isVisitor, taskTakenOverBy, visitorsCutOffFrom } from "./visitors.js";
export {
  anonymousVolumesOf,
  nestedVolumes,
  rowsWithAnonymousPaths,
} from "./volumes/anonymous.js";
export { borrowedMountsOf, ownerTaskOf } from "./volumes/borrowed.js";
export {
  boundVolumesOf,
  type DataUser,
  dataUserForSpec,
  dataUserOf,
  isBoundToHome,
  isSingleWriterSlot,
  onlyCopiesOn,
  slotsWithData,
  slotWithHome,
} from "./volumes/homes.js";
export { recordUnnamedVolumes, rowsForChange, startedTasksOf, unnamedVolumesOf } from "./volumes/keeping.js";
export { type KeptVolume, keptVolumesOf, withKeptVolumes } from "./volumes/kept.js";
export { homedVolumesOf, switchingVolumeOf, volumesToMove } from "./volumes/moves.js";
export * from "./volumes/rivals.js";
export type { Batch, Reader, RowChange } from "./watch.js";
