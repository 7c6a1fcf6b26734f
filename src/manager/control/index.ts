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
export type { Happening, RowChange, Transaction, View } from "../../store/index.ts";
export {
  agentCan,
  allSpecsOf,
  atOnce,
  copiesRowOf,
  findImage,
  forgottenUntilMs,
  heldSpecOf,
  isExternalVolume,
  isRepeat,
  journalDaysMs,
  journalEventOf,
  journalEventsMax,
  journalHeadOf,
  mapInSteps,
  mappedView,
  mayHaveRunOn,
  mayWrite,
  nameKey,
  nestedVolumes,
  networkLackingNodeAddress,
  notedSinceMs,
  pinned,
  pointStateOf,
  predecessorOf,
  previewOf,
  projectOf,
  releaseEventOf,
  releaseId,
  revisionId,
  revisionsByImage,
  serviceConfinement,
  servicesBy,
  specOf,
  takesPoints,
  taskSpecOf,
  withKeptVolumes,
  withPreviews,
  withRepeat,
} from "../../store/index.ts";
export { Deployer } from "./access/confinement/deployer.ts";
export { requireStackOrNewName } from "./access/confinement/previews.ts";
export { copyNeeds, volumesOf } from "./access/confinement/volumes.ts";
export { findCredential, serverNamesIn } from "./access/credentials.ts";
export { withoutForeignNames } from "./access/limited/foreign-names.ts";
export { Sight, stackOfService } from "./access/limited/sight.ts";
export { limitedView } from "./access/limited/view.ts";
export { changesKeptSinceMs, lastRecordNumber, type Ring, recordsAfter } from "./audit/rings.ts";
export { type CertificateAuthority } from "./cluster/cluster.ts";
export { refuseInDrill } from "./cluster/drill.ts";
export type { CallWebhook, Webhooks } from "./cluster/webhooks.ts";
export { Control } from "./control.ts";
export { requireRoomForImage } from "./images.ts";
export { findScheduledJob } from "./jobs.ts";
export type { LoginRequest } from "./logins/logins.ts";
export { LoginRefresher } from "./logins/refresher.ts";
export {
  chosenPortWarnings,
  firewallName,
  firewallOf,
  firewallWarnings,
  keptPortRemedies,
} from "./networks/firewall.ts";
export { defaultIngress } from "./networks/ingress.ts";
export { predefinedNetworks } from "./networks/networks.ts";
export { realNetworkWarning, realNetworkWarnings } from "./networks/real-networks.ts";
export { hasPublicMeshPort, returnPathFault } from "./networks/strict-ports.ts";
export { zoneNote, zoneScalingWarnings } from "./networks/zone-notices.ts";
export { demotionError } from "./nodes/demotion.ts";
export type { ManagerStatus, ManagerStatuses } from "./nodes/manager-statuses.ts";
export { VersionReaper } from "./payloads/reaper.ts";
export { type RotatedSecret, repeatRotation, rotatedSecretsOf } from "./payloads/restored.ts";
export { isRevoked, keptSecretWarnings } from "./payloads/revocations.ts";
export type { RotationResult } from "./payloads/rotations.ts";
export { servicesKeeping, servicesUsing } from "./payloads/users.ts";
export { currentPayloads, findCurrent, findPayload, versionsOf } from "./payloads/versions.ts";
export { previewHostWarnings } from "./previews/host-network.ts";
export { PreviewLoop } from "./previews/loop.ts";
export { forgetProtection } from "./previews/removal.ts";
export { buildsByTag } from "./projects/builds.ts";
export { countPath, stacksMounting } from "./projects/project-files.ts";
export { formerProjectsOf, hasComposeDefaults, nextBuildsOf, type ProjectChange } from "./projects/projects.ts";
export { livingProjects } from "./projects/removed.ts";
export { ExternalVolumeReaper } from "./projects/volume-reaper.ts";
export { awaitPoint } from "./releases/await-point.ts";
export { serviceOfClient } from "./releases/client.ts";
export { dataToSave, newPoints, type SentService, savedVolumesOf } from "./releases/data-at-risk.ts";
export { finishDataStep, stopForData } from "./releases/data-steps.ts";
export { currentRelease, isJobInEffect, releasesRunBy } from "./releases/history.ts";
export { droppedHotfixes, shownHoldOf } from "./releases/hold.ts";
export { holderText, requireUnlocked } from "./releases/lock.ts";
export { ReleaseLoop } from "./releases/loop.ts";
export { type RollbackOptions, type RollbackPlan, runningInPlaceOf } from "./releases/plan.ts";
export { isJobUndone, pointsAfter, releasesBySnapshot } from "./releases/points.ts";
export { hasRecovered, type ServiceEvaluator, type ServiceProgress } from "./releases/progress.ts";
export { endLock } from "./releases/record.ts";
export { lockedStackWarning, underLock } from "./releases/releases.ts";
export { Stack } from "./releases/stack.ts";
export { stackStateOf, stackStates } from "./releases/state.ts";
export { undoOf } from "./releases/undo.ts";
export { stayError, staysOnRollback } from "./releases/unsent.ts";
export { findNetwork, findNode, findService, findTask } from "./requests/find.ts";
export type { RequestHooks } from "./requests/hooks.ts";
export { lostLeadership, noLeaderMessage, Writes } from "./requests/write.ts";
export { readOnlyAnonymousPathsOf, readOnlyPathsOf, runSpecOf } from "./services/one-offs.ts";
export type { ServiceRequest, StackRequest } from "./services/services.ts";
export { countTasks, isTaskRunning, isUpToDate, type ServiceCounts } from "./services/status.ts";
export type { StopOptions } from "./services/stop-options.ts";
export { commonLevel, hasOlderManagers, requireStorableSpec } from "./services/storable.ts";
export { serviceTombstone } from "./services/tombstone.ts";
export { unpairedWarning } from "./services/unpairing.ts";
export { findSite } from "./sites/maintenance.ts";
export { openRouteWarnings, plannedRouteWarnings, routeWarnings } from "./sites/protection.ts";
export { overlapWarnings } from "./sites/sites.ts";
export { checkProtectionKept, lostProtectionWarning } from "./sites/traefik.ts";
export { type HistoryEntry, historyOf } from "./updates/history.ts";
export { previousSpecOf } from "./updates/revisions.ts";
export { specChanges } from "./updates/spec-changes.ts";
export type { UpdateOptions } from "./updates/update.ts";
export { adoptDirectories, findUnhomedDirectories } from "./volumes/adoption.ts";
export { planConversion } from "./volumes/conversion.ts";
export { exportedSourcesOf, sourceUsesOf } from "./volumes/exported.ts";
export { NodeFacts } from "./volumes/facts.ts";
export { awaitsFirstStart } from "./volumes/first-start.ts";
export { type HeldWriter, holdWriters, releaseWriters } from "./volumes/held-writers.ts";
export { formerDirectoryOf } from "./volumes/mounts.ts";
export { ProvisionalHomes, updateProvisionalHomes } from "./volumes/provisional-homes.ts";
export { awaitRecentWrites } from "./volumes/recent-writes.ts";
export { requireForgettable } from "./volumes/records.ts";
export { runningSuccessorOf } from "./volumes/stopped-writers.ts";
export { directoryNodeOf } from "./volumes/trees.ts";
export { unnamedLosses } from "./volumes/unnamed.ts";
export { nodesWriting, type VolumeUser, volumeUsers } from "./volumes/users.ts";
export {
  changeOfService,
  type DataValidation,
  onlyReads,
  validateDataChange,
  validateDataInSteps,
  validateDataRemoval,
  validateRunData,
} from "./volumes/validation.ts";
export { SharedDirectoryWatcher, searchNewSettings } from "./volumes/watcher.ts";
