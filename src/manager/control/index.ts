/**
 * Control executes user requests, with one file per object type. It validates a request, applies defaults, and writes
 * the result in a single store transaction.
 *
 * Invariants:
 * C1  A request is validated against the current rows, inside the transaction that executes it.
 * C2  A write whose version predates the last spec change is rejected, which prevents lost updates. Skep's own writes
 *     to the row (endpoint, update status, node status) do not count as changes.
 * C3  A retried request (same request ID) returns the original response and changes nothing.
 * C4  A rejected request changes nothing. The error uses Docker's message where there is one.
 * C5  A changed spec becomes a new revision. Revisions are immutable, so tasks keep the spec they were created from.
 * C6  A deployer writes only rows of its own stacks, and needs a grant for any spec with host access. confinement/
 *     checks each row inside the transaction.
 *
 * Start at control.ts; services.ts and update.ts contain most of the rules.
 */
export type { Happening, RowChange, Transaction, View } from "../../store/index.js";
export {
  allSpecsOf,
  copiesRowOf,
  findImage,
  heldSpecOf,
  isExternalVolume,
  isRepeat,
  journalDaysMs,
  journalEventOf,
  journalEventsMax,
  journalHeadOf,
  mappedView,
  nameKey,
  nestedVolumes,
  networkLackingNodeAddress,
  predecessorOf,
  previewOf,
  projectOf,
  releaseId,
  revisionId,
  revisionsByImage,
  serviceConfinement,
  specOf,
  taskSpecOf,
  withKeptVolumes,
  withPreviews,
  withRepeat,
} from "../../store/index.js";
export { Deployer } from "./access/confinement/deployer.js";
export { requireStackOrNewName } from "./access/confinement/previews.js";
export { copyNeeds, volumesOf } from "./access/confinement/volumes.js";
export { findCredential, serverNamesIn } from "./access/credentials.js";
export { changesKeptSinceMs, lastRecordNumber, type Ring, recordsAfter } from "./audit/rings.js";
export { type CertificateAuthority } from "./cluster.js";
export { Control } from "./control.js";
export { latestDefaultsOf } from "./defaults.js";
export { demotionError } from "./demotion.js";
export { refuseInDrill } from "./drill.js";
export { findNetwork, findNode, findService, findTask } from "./find.js";
export { type HistoryEntry, historyOf } from "./history.js";
export type { RequestHooks } from "./hooks.js";
export { requireRoomForImage } from "./images.js";
export { defaultIngress } from "./ingress.js";
export { findScheduledJob } from "./jobs.js";
export type { LoginRequest } from "./logins/logins.js";
export { LoginRefresher } from "./logins/refresher.js";
export { findSite } from "./maintenance.js";
export type { ManagerStatus, ManagerStatuses } from "./manager-statuses.js";
export { predefinedNetworks } from "./networks.js";
export { readOnlyPathsOf, runSpecOf } from "./one-offs.js";
export { VersionReaper } from "./payloads/reaper.js";
export type { RotationResult } from "./payloads/rotations.js";
export { servicesKeeping, servicesUsing } from "./payloads/users.js";
export { currentPayloads, findCurrent, findPayload, versionsOf } from "./payloads/versions.js";
export { previewHostWarnings } from "./previews/host-network.js";
export { PreviewLoop } from "./previews/loop.js";
export { countPath, stacksMounting, tooOldForIndexedFiles } from "./project-files.js";
export { buildsByTag } from "./projects/builds.js";
export { formerProjectsOf, nextBuildsOf, type ProjectChange } from "./projects/projects.js";
export { livingProjects } from "./projects/removed.js";
export { realNetworkWarning, realNetworkWarnings } from "./real-networks.js";
export { currentRelease, releasesRunBy } from "./releases/history.js";
export { droppedHotfixes, shownHoldOf } from "./releases/hold.js";
export { holderText } from "./releases/lock.js";
export { ReleaseLoop } from "./releases/loop.js";
export { type RollbackOptions, type RollbackPlan, runningInPlaceOf } from "./releases/plan.js";
export type { ServiceEvaluator, ServiceProgress } from "./releases/progress.js";
export { lockedStackWarning, underLock } from "./releases/releases.js";
export { Stack } from "./releases/stack.js";
export { stackStateOf, stackStates } from "./releases/state.js";
export { staysOnRollback, stayWarning } from "./releases/unsent.js";
export { previousSpecOf } from "./revisions.js";
export type { ServiceRequest, StackRequest } from "./services.js";
export { openRouteWarnings, plannedRouteWarnings, routeWarnings } from "./sites/protection.js";
export { fillProtection } from "./sites/protection-filler.js";
export { overlapWarnings } from "./sites/sites.js";
export { checkProtectionKept, lostProtectionWarning } from "./sites/traefik.js";
export { specChanges } from "./spec-changes.js";
export { countTasks, isTaskRunning, isUpToDate, type ServiceCounts } from "./status.js";
export type { StopOptions } from "./stop-options.js";
export { commonLevel, hasOlderManagers, requireStorableSpec } from "./storable.js";
export { unpairedWarning } from "./unpairing.js";
export type { UpdateOptions } from "./update.js";
export { adoptDirectories, findUnhomedDirectories } from "./volumes/adoption.js";
export { planConversion } from "./volumes/conversion.js";
export { NodeFacts } from "./volumes/facts.js";
export { awaitsFirstStart } from "./volumes/first-start.js";
export { formerFolderOf } from "./volumes/mounts.js";
export { ProvisionalHomes, updateProvisionalHomes } from "./volumes/provisional-homes.js";
export { awaitRecentWrites } from "./volumes/recent-writes.js";
export { requireForgettable } from "./volumes/records.js";
export { runningSuccessorOf } from "./volumes/stopped-writers.js";
export { directoryNodeOf } from "./volumes/trees.js";
export { unnamedLosses } from "./volumes/unnamed.js";
export { nodesWriting, type VolumeUser, volumeUsers } from "./volumes/users.js";
export {
  changeOfService,
  type DataValidation,
  onlyReads,
  validateDataChange,
  validateDataRemoval,
  validateRunData,
} from "./volumes/validation.js";
export { SharedFolderWatcher, searchNewSettings } from "./volumes/watcher.js";
export type { CallWebhook, Webhooks } from "./webhooks.js";
export { lostLeadership, noLeaderMessage, Writes } from "./write.js";
export { zoneNote, zoneScalingWarnings } from "./zone-notices.js";
