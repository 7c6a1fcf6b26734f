/**
 * The domain model: pure functions over the generated types, covering task states, policies, node eligibility and
 * names.
 *
 * Invariants: every function is pure, and each swarm rule is defined here exactly once. Start at tasks/task.ts.
 */

export { ipv4Text, isAddress, parseIpv4 } from "../base/index.ts";
export * from "./access/confinement/index.ts";
export * from "./access/credentials.ts";
export * from "./access/redact.ts";
export * from "./access/redact-errors.ts";
export {
  adminRights,
  hasPermission,
  lowestRoleWith,
  managesStack,
  type Permission,
  readsLogsOf,
  roleName,
  roleNamed,
} from "./access/roles.ts";
export { SocketLoad, taskRequestsMax } from "./access/socket-load.ts";
export { dockerSocketPaths } from "./access/socket-paths.ts";
export * from "./access/task-socket.ts";
export * from "./backups/index.ts";
export * from "./backups/restic.ts";
export * from "./backups/target.ts";
export * from "./certificates.ts";
export * from "./cluster/defaults.ts";
export * from "./cluster/early-warnings.ts";
export type * from "./cluster/forwarded.ts";
export { type LentLogin, loanMs } from "./cluster/lent-login.ts";
export * from "./cluster/log-retention.ts";
export { loginAuthFor, loginId, loginServer } from "./cluster/login.ts";
export type { Quorum, QuorumManager } from "./cluster/quorum.ts";
export { type RegistryFault, registryFaultOf } from "./cluster/registry-errors.ts";
export { certificatesIn, trustedRoots } from "./cluster/roots.ts";
export * from "./cluster/settings.ts";
export * from "./cluster/webhooks.ts";
export * from "./duration.ts";
export { deepEqual, isDirty, replacesAllTasks } from "./equal.ts";
export * from "./file-archive.ts";
export * from "./file-index.ts";
export * from "./findings.ts";
export * from "./images.ts";
export * from "./jobs/attempts.ts";
export * from "./jobs/schedule/index.ts";
export * from "./labels/index.ts";
export * from "./networks/addressing.ts";
export * from "./networks/attachments.ts";
export * from "./networks/client-address.ts";
export * from "./networks/fixed-address.ts";
export {
  checkPortConflicts,
  dynamicPorts,
  ingressPortsOf,
  type PortHolder,
  portKey,
  usesMesh,
} from "./networks/port-conflicts.ts";
export { networkDigest, networkRowHash, networkRowKey } from "./networks/rows.ts";
export * from "./networks/subnet.ts";
export * from "./networks/subnet6.ts";
export * from "./networks/ufw.ts";
export * from "./networks/underlay.ts";
export {
  hasLostPath,
  lostAddressIn,
  lostAddressOf,
  lostPathWarning,
  lostPeersOf,
  lostSitesText,
  type NetworkFault,
  networkFaults,
  networkFaultsIn,
  networkWarnings,
  noKernelText,
  notProbedText,
  overlayFault,
  portConflictWarning,
} from "./networks/warnings.ts";
export { type Allowance, allowances, allowancesOf, notAllowed } from "./nodes/allowances.ts";
export * from "./nodes/disk-contents.ts";
export * from "./nodes/disk-limit.ts";
export { duplicateError, duplicateFix } from "./nodes/duplicate.ts";
export { type EngineRequirement, engineRequirementOf, isEngineTooOld } from "./nodes/engine-needs.ts";
export { clockSkewMinMs, diskFaultOf, hasDiskFault } from "./nodes/faults.ts";
export { heartbeatMsOf, reconnectSpreadMsOf, slackMsOf } from "./nodes/heartbeat.ts";
export { deferralMs, doublingMs, fellSilentWithMost, isDeferred, isInMassFailure } from "./nodes/mass-failure.ts";
export { checkRoomToRemove, withRemovedNode } from "./nodes/removed.ts";
export * from "./nodes/requests.ts";
export * from "./nodes/roles.ts";
export type { SessionPeer } from "./nodes/session-peer.ts";
export * from "./nodes/shortage.ts";
export * from "./nodes/usage.ts";
export * from "./nodes/zones.ts";
export * from "./payloads/payloads.ts";
export { expandPayload, type PayloadSources } from "./payloads/template.ts";
export * from "./placement/constraints.ts";
export * from "./placement/groups.ts";
export { buildPlatformOf, isPlatform, normalizeArchitecture, supportsAnyPlatform } from "./placement/platform.ts";
export * from "./placement/resources.ts";
export { spreadDescriptors, spreadPath } from "./placement/spread.ts";
export * from "./previews.ts";
export * from "./project-files.ts";
export * from "./projects.ts";
export * from "./releases.ts";
export * from "./replacement.ts";
export * from "./services/activity.ts";
export * from "./services/autoscale.ts";
export * from "./services/canary.ts";
export { confinedLabel, defaultsLabel, hostRoutesLabel, stoppedLabel } from "./services/compose-defaults.ts";
export * from "./services/defaults.ts";
export { forceUpdateOf, nextForceUpdate } from "./services/force-update.ts";
export { generatedName, validateName } from "./services/names.ts";
export * from "./services/notes.ts";
export * from "./services/policy.ts";
export * from "./services/pre-pulls.ts";
export * from "./services/pre-start.ts";
export * from "./services/pull-policy.ts";
export { type SpecHistory, specWarnings } from "./services/spec-warnings.ts";
export * from "./services/staging.ts";
export * from "./services/stopped.ts";
export * from "./sites/access-log.ts";
export * from "./sites/closed-routes.ts";
export * from "./sites/path-redirects.ts";
export * from "./sites/protection.ts";
export * from "./sites/proxy-facts.ts";
export * from "./sites/request-filter.ts";
export * from "./sites/routes.ts";
export * from "./sites/rules.ts";
export * from "./sites/sealed.ts";
export * from "./sites/sign-in.ts";
export * from "./sites/sites.ts";
export {
  lostProtectionPhrase,
  pinnedConnectionsHint,
  traefikHintPhrase,
  traefikLossPhrase,
  traefikProtectionFault,
  unreadTraefikLabels,
} from "./sites/traefik.ts";
export { hasTraefikLabels, traefikRestrictions } from "./sites/traefik-restrictions.ts";
export * from "./tasks/compose-labels.ts";
export {
  drainMsOf,
  lastTaskDrainMs,
  requestedDrainMs,
  siteDrainMs,
} from "./tasks/connection-draining.ts";
export { engineCrashedTwiceError, hasCrashedEngine } from "./tasks/engine-crashes.ts";
export * from "./tasks/errors.ts";
export * from "./tasks/exec.ts";
export { crashesEngine, validateHealthTest } from "./tasks/health.ts";
export * from "./tasks/identity.ts";
export { byTimestamp, inLogBatches, searchLogs, timestampOf, withoutFilter } from "./tasks/log-search.ts";
export * from "./tasks/logs.ts";
export * from "./tasks/names.ts";
export * from "./tasks/network-errors.ts";
export * from "./tasks/one-off.ts";
export { endedInOutage, isResponsive } from "./tasks/outage.ts";
export {
  type HealthFault,
  healthFaultIn,
  healthPrefixes,
  keepsUnhealthy,
  manualStopError,
  type Probe,
  type ProbeTarget,
  pausedError,
  probeOf,
  servesUnhealthy,
  unhealthyAction,
} from "./tasks/probe.ts";
export * from "./tasks/pulling.ts";
export * from "./tasks/readiness.ts";
export {
  backoffMaxMs,
  mayRestart,
  ranPastBackoffReset,
  recordAfterDeploy,
  restartRecordAfterExit,
} from "./tasks/restarts.ts";
export { isSignal } from "./tasks/signals.ts";
export * from "./tasks/start-hold.ts";
export * from "./tasks/starting.ts";
export * from "./tasks/task.ts";
export { expandContainer, expandSource, type TemplateFacts } from "./tasks/templates.ts";
export * from "./tasks/wait-reason.ts";
export * from "./validation/attached-networks.ts";
export {
  acmeDnsWaitModes,
  clusterName,
  pullBackoffModes,
  siteConnectionModes,
  validateCluster,
} from "./validation/cluster.ts";
export { splitSecurityOption } from "./validation/host-access.ts";
export { attemptsMax, checkServiceLimits, portsMax, replicasMax, tasksMax } from "./validation/limits.ts";
export {
  ingressVxlanId,
  type NetworkRequest,
  requestedMtu,
  requestedVxlanId,
  validateIpv6,
  validateNetwork,
} from "./validation/network.ts";
export { ipv6MtuMin } from "./validation/network-ipv6.ts";
export { validatePayload } from "./validation/payload.ts";
export { validateService } from "./validation/service.ts";
export { TemplateChecker } from "./validation/start.ts";
export * from "./volumes/anonymous.ts";
export * from "./volumes/archive-head.ts";
export * from "./volumes/archives.ts";
export * from "./volumes/attachments.ts";
export * from "./volumes/copier.ts";
export * from "./volumes/copies/names.ts";
export * from "./volumes/copies/replicas.ts";
export * from "./volumes/copies/rows.ts";
export {
  type Cause,
  type Copy,
  copiesOf,
  examinedSinceMs,
  hasOnlyWarning,
  namedCopyOn,
  nodesToExamine,
  nodesToProtect,
  setAsideCopyOn,
  staleNodesOf,
  unaskedNodesOf,
} from "./volumes/copies/states.ts";
export { type KnownNodes, withSuspects } from "./volumes/copies/suspects.ts";
export type { FoundCopy } from "./volumes/copies/transitions.ts";
export * from "./volumes/data.ts";
export * from "./volumes/directories.ts";
export * from "./volumes/home-copy.ts";
export * from "./volumes/last-change.ts";
export * from "./volumes/left-behind.ts";
export { validateMount } from "./volumes/mounts.ts";
export type { VolumeMoves } from "./volumes/moves.ts";
export { onlyCopiesRefusal, onlyCopiesText } from "./volumes/only-copies.ts";
export * from "./volumes/pool-names.ts";
export { isDataSource, type PathRole, type ProjectLayout, pathRoleOf, sourceRoleOf } from "./volumes/roles.ts";
export * from "./volumes/unnamed.ts";
export * from "./volumes/uses.ts";
export type * from "./volumes/volumes.ts";
