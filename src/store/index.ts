/**
 * The cluster state: in-memory tables that change only through replicated log entries. A manager's control loops
 * communicate exclusively through it.
 *
 * Invariants:
 * S1  `view` sees exactly the applied state; `update` sees that state plus its own writes.
 * S2  Every entry applies to the version it was built on, so all members hold the same rows at the same versions.
 * S3  Rows are immutable: a write replaces the row, and never affects one that has already been read.
 * S4  A retried API write returns the original response.
 * S5  A failed write reports its outcome: NotLeader (not applied) or UnknownOutcome (it may still be committed).
 *
 * Start at store.ts; draft.ts implements transactions, watch.ts notifies loops of commits, schema.ts lists the tables.
 */

export { confinementOf, serviceConfinement } from "./access.ts";
export { addressCapacity, usesAtLeastAddresses, virtualAddressesOf } from "./addresses.ts";
export {
  type AgentFeature,
  type AgentRequirement,
  agentCan,
  agentRequirementOf,
  firstLevels,
  oldestRunningLevel,
  tooOldText,
} from "./agent-features.ts";
export {
  backupRecordOf,
  passSourceOn,
  raiseGeneration,
  recordRestoredSnapshot,
  requestStateRun,
  saveRevocation,
} from "./backups/backups.ts";
export {
  type Checkout,
  type CheckoutPath,
  checkoutPathsMax,
  checkoutsOf,
  declinesBackup,
  homedDirectories,
} from "./backups/checkouts.ts";
export {
  type BackupPlan,
  backupPlansOf,
  defaultScheduleOf,
  dumpedVolumeOf,
  hasUnconfirmedData,
  savesDirectory,
} from "./backups/plans.ts";
export {
  allPoints,
  changePoints,
  isDataStep,
  isOpenPoint,
  type OwnedPoint,
  type PointPhase,
  pointOwnerOf,
  pointStateOf,
  pointsIn,
  pointsOf,
  putPoints,
  type StoredPoint,
} from "./backups/points.ts";
export { type AccountBinding, accountBindingOf, checkAccountBinding } from "./certificates/binding.ts";
export { type CertificateBundle, coversName, type NamedBundle, readCertificateBundle } from "./certificates/bundle.ts";
export {
  acmeAccountId,
  acmeThumbprintOf,
  type CertifiedName,
  certificateFor,
  certificateStateOf,
  checkOwnCertificate,
  issuedNameOf,
  needsChallenges,
  orderedNameOf,
  usesDns,
} from "./certificates/certificates.ts";
export { checkDnsToken, type DnsLogin, dnsLoginOf } from "./certificates/dns-token.ts";
export { type ControlLoop, type LoopModules, runControlLoop, type WriterModules } from "./control-loop.ts";
export { derived } from "./derived.ts";
export type { Transaction } from "./draft.ts";
export { ChangeTooLarge } from "./entry.ts";
export { filteredView, type RowFilters } from "./filtered-view.ts";
export { addressConflictsOf, addressConflictWarnings } from "./fixed-addresses.ts";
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
} from "./format.ts";
export * from "./groups/members.ts";
export * from "./groups/node.ts";
export * from "./groups/required.ts";
export {
  findImage,
  imageIdOf,
  imageIdsOf,
  neededImageIds,
  revisionsByImage,
  syncsOneFile,
} from "./images.ts";
export { belowKey, exactKey, keyOf } from "./index-keys.ts";
export {
  allSpecsOf,
  autoscaledReplicasAfterRollback,
  networkLackingNodeAddress,
  nodeNameById,
  predecessorOf,
  revisionOf,
  servicesBy,
  servicesThatHad,
  servingTaskBeside,
  specOf,
  specsOfStack,
  taskSpecOf,
} from "./joins.ts";
export * from "./journal.ts";
export { lastGoodRevisionOf } from "./last-good.ts";
export { LeaderLoop } from "./leader-loop.ts";
export { isLeadershipLost, NotLeader, type ReplicatedLog, UnknownOutcome } from "./log.ts";
export { mappedView } from "./mapped-view.ts";
export { ingressOf, isMeshUsed, networkIdsOf, portHolders, publisherOfPort } from "./mesh.ts";
export { asMigrated, migrate } from "./migrations/index.ts";
export { isEndedRun } from "./one-offs.ts";
export { pinned } from "./pinned-view.ts";
export { notePreviewNode, previewOf, previewsIn, withPreviews } from "./previews.ts";
export {
  claimedFilesOf,
  imagesOfProjects,
  isExternalVolume,
  keptHostnameOf,
  projectConfigOf,
  projectOf,
  projectOfConfig,
  syncedFilesOf,
} from "./projects.ts";
export { readinessOf, startTimeoutMsOf } from "./readiness.ts";
export { existingStacks, isReleased, releaseEventOf, releaseId, releasesOf } from "./releases.ts";
export { canRollBack, rollbackBlocker } from "./rollback.ts";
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
} from "./schema.ts";
export { type Overlap, overlapsOf, overlapText } from "./sites/overlaps.ts";
export * from "./sites/protection.ts";
export { sitePayloadOf, siteRulesOf } from "./sites/rules.ts";
export { type Closure, type RoutesOfName, signInRouteOf } from "./sites/sign-in.ts";
export { claimsOfRevision, type ServiceClaim, type Site, siteNamed, sitesAround, sitesOf } from "./sites/sites.ts";
export { Store, type Writer } from "./store.ts";
export { lacksNode, type PullState, pullingNodeFor, pullStateOf, successorToPullFor } from "./successors.ts";
export * from "./tombstones.ts";
export { atOnce, mapInSteps, Turns } from "./turns.ts";
export type { View } from "./view.ts";
export { isVisitor, taskTakenOverBy, visitorsCutOffFrom } from "./visitors.ts";
export {
  anonymousVolumesOf,
  nestedVolumes,
  nestedVolumesOf,
  removedAnonymousMax,
  rowsWithAnonymousPaths,
} from "./volumes/anonymous.ts";
export { borrowedMountsOf, idleServiceOfRun, ownerTaskOf } from "./volumes/borrowed.ts";
export { consentsAfter, recordUsedConsents, withOpenConsents } from "./volumes/consents.ts";
export {
  boundVolumesOf,
  copiesRowOf,
  type DataUser,
  dataUserForSpec,
  dataUserOf,
  departedRowsOf,
  hasFirmHome,
  hasProvisionalHome,
  homedVolumesOf,
  isBoundToHome,
  isSingleWriterSlot,
  newerCopiesOn,
  onlyCopiesOn,
  protectedVolumesOf,
  slotsWithData,
  slotWithHome,
} from "./volumes/homes.ts";
export * from "./volumes/hostnames.ts";
export { recordUnnamedVolumes, rowsForChange, startedTasksOf, unnamedVolumesOf } from "./volumes/keeping.ts";
export { type KeptVolume, keptVolumesOf, withKeptVolumes } from "./volumes/kept.ts";
export { lateWriteWarnings, withLateWrites } from "./volumes/late-writes.ts";
export {
  groupVolumesOf,
  hasOwner,
  switchingTreeOf,
  switchingVolumeOf,
  usesTreeOfNode,
  volumesToMove,
} from "./volumes/moves.ts";
export { isProjectPath, type MountedPath, mountedPathsOf, mountsOneFile, type PathUse } from "./volumes/paths.ts";
export * from "./volumes/pools.ts";
export { isBeingErased, leaseCovers, managerCount, standbyOf, standbySpecsOf, withNodes } from "./volumes/standbys.ts";
export * from "./volumes/trees.ts";
export { possibleDataOf, possibleUsersOf } from "./volumes/users.ts";
export * from "./volumes/write-conflicts.ts";
export type { Batch, Reader, RowChange } from "./watch.ts";
