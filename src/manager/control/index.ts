/**
 * Control executes user requests, with a directory or a file per object type. It validates a request, applies defaults,
 * and writes the result in a single store transaction.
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
 * Start at control.ts. services/services.ts and updates/update.ts contain most of the rules, and requests/ has what
 * every request needs: finding its object, checking its version, and writing once.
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
export { type CertificateAuthority } from "./cluster/cluster.js";
export { latestDefaultsOf } from "./cluster/defaults.js";
export { refuseInDrill } from "./cluster/drill.js";
export type { CallWebhook, Webhooks } from "./cluster/webhooks.js";
export { Control } from "./control.js";
export { requireRoomForImage } from "./images.js";
export { findScheduledJob } from "./jobs.js";
export type { LoginRequest } from "./logins/logins.js";
export { LoginRefresher } from "./logins/refresher.js";
export { defaultIngress } from "./networks/ingress.js";
export { predefinedNetworks } from "./networks/networks.js";
export { realNetworkWarning, realNetworkWarnings } from "./networks/real-networks.js";
export { zoneNote, zoneScalingWarnings } from "./networks/zone-notices.js";
export { demotionError } from "./nodes/demotion.js";
export type { ManagerStatus, ManagerStatuses } from "./nodes/manager-statuses.js";
export { VersionReaper } from "./payloads/reaper.js";
export type { RotationResult } from "./payloads/rotations.js";
export { servicesKeeping, servicesUsing } from "./payloads/users.js";
export { currentPayloads, findCurrent, findPayload, versionsOf } from "./payloads/versions.js";
export { previewHostWarnings } from "./previews/host-network.js";
export { PreviewLoop } from "./previews/loop.js";
export { buildsByTag } from "./projects/builds.js";
export { countPath, stacksMounting, tooOldForIndexedFiles } from "./projects/project-files.js";
export { formerProjectsOf, hasComposeDefaults, nextBuildsOf, type ProjectChange } from "./projects/projects.js";
export { livingProjects } from "./projects/removed.js";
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
export { findNetwork, findNode, findService, findTask } from "./requests/find.js";
export type { RequestHooks } from "./requests/hooks.js";
export { lostLeadership, noLeaderMessage, Writes } from "./requests/write.js";
export { readOnlyAnonymousPathsOf, readOnlyPathsOf, runSpecOf } from "./services/one-offs.js";
export type { ServiceRequest, StackRequest } from "./services/services.js";
export { countTasks, isTaskRunning, isUpToDate, type ServiceCounts } from "./services/status.js";
export type { StopOptions } from "./services/stop-options.js";
export { commonLevel, hasOlderManagers, requireStorableSpec } from "./services/storable.js";
export { unpairedWarning } from "./services/unpairing.js";
export { findSite } from "./sites/maintenance.js";
export { openRouteWarnings, plannedRouteWarnings, routeWarnings } from "./sites/protection.js";
export { fillProtection } from "./sites/protection-filler.js";
export { overlapWarnings } from "./sites/sites.js";
export { checkProtectionKept, lostProtectionWarning } from "./sites/traefik.js";
export { type HistoryEntry, historyOf } from "./updates/history.js";
export { previousSpecOf } from "./updates/revisions.js";
export { specChanges } from "./updates/spec-changes.js";
export type { UpdateOptions } from "./updates/update.js";
export { adoptDirectories, findUnhomedDirectories } from "./volumes/adoption.js";
export { planConversion } from "./volumes/conversion.js";
export { NodeFacts } from "./volumes/facts.js";
export { awaitsFirstStart } from "./volumes/first-start.js";
export { formerDirectoryOf } from "./volumes/mounts.js";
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
export { SharedDirectoryWatcher, searchNewSettings } from "./volumes/watcher.js";
