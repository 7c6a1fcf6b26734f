/**
 * Functions over the generated types, which are the model: the states of a task, the meaning of a policy, whether a
 * node fits, names. Must stay true: all functions are pure, and each rule of the swarm is in one place here. Start at
 * task.ts.
 */

export { ipv4Text, isAddress, parseIpv4 } from "../base/index.js";
export {
  adminRights,
  hasPermission,
  lowestRoleWith,
  managesStack,
  type Permission,
  roleName,
  roleNamed,
} from "./access.js";
export { type Allowance, allowances, allowancesOf, notAllowed } from "./allowances.js";
export * from "./anonymous-volumes.js";
export * from "./archive-head.js";
export * from "./attachments.js";
export * from "./attempts.js";
export * from "./autoscale.js";
export * from "./backup-target.js";
export * from "./backups/index.js";
export * from "./canary.js";
export * from "./certificates.js";
export * from "./client-address.js";
export * from "./cluster-defaults.js";
export * from "./confinement/index.js";
export * from "./constraints.js";
export * from "./credentials.js";
export * from "./data.js";
export * from "./defaults.js";
export * from "./disk-limit.js";
export { drainingSuffix, drainMsOf, requestedDrainMs } from "./drain.js";
export * from "./duration.js";
export { engineCrashedTwiceError, hasCrashedEngine } from "./engine-crashes.js";
export { type EngineRequirement, engineRequirementOf, isEngineTooOld } from "./engine-needs.js";
export { deepEqual, isDirty, replacesAllTasks } from "./equal.js";
export * from "./exec.js";
export type * from "./forwarded.js";
export { crashesEngine, validateHealthTest } from "./health.js";
export { heartbeatMsOf, reconnectSpreadMsOf, slackMsOf } from "./heartbeat.js";
export * from "./home-copy.js";
export * from "./labels/index.js";
export { loginAuthFor, loginId, loginServer } from "./login.js";
export { deferralMs, doublingMs, fellSilentWithMost, isDeferred, isInMassFailure } from "./mass-failure.js";
export { validateMount } from "./mounts.js";
export { generatedName, validateName } from "./names.js";
export { networkDigest, networkRowHash, networkRowKey } from "./network-rows.js";
export {
  conflictingPortIn,
  networkWarnings,
  noKernelText,
  notProbedText,
  overlayFault,
  portConflictWarning,
} from "./network-warnings.js";
export { clockSkewMinMs, diskFaultOf, diskFaultPrefix, hasDiskFault } from "./node-faults.js";
export * from "./node-requests.js";
export * from "./notes.js";
export { dataWriters, singleWriterDataOf } from "./one-writer.js";
export { onlyCopiesRefusal, onlyCopiesText } from "./only-copies.js";
export { endedInOutage, isResponsive } from "./outage.js";
export { expandPayload, type PayloadSources } from "./payload-template.js";
export * from "./payloads.js";
export { buildPlatformOf, isPlatform, normalizeArchitecture, supportsAnyPlatform } from "./platform.js";
export * from "./policy.js";
export {
  checkPortConflicts,
  dynamicPorts,
  ingressPortsOf,
  type PortHolder,
  portKey,
  usesMesh,
} from "./port-conflicts.js";
export {
  type HealthFault,
  healthFaultIn,
  healthPrefixes,
  keepsUnhealthy,
  type Probe,
  type ProbeTarget,
  probeOf,
} from "./probe.js";
export type * from "./proxy-facts.js";
export type { Quorum, QuorumManager } from "./quorum.js";
export * from "./redact.js";
export * from "./redact-errors.js";
export { withRemovedNode } from "./removed.js";
export * from "./replacement.js";
export * from "./resources.js";
export {
  backoffMaxMs,
  mayRestart,
  ranPastBackoffReset,
  recordAfterDeploy,
  restartRecordAfterExit,
} from "./restarts.js";
export * from "./restic.js";
export * from "./roles.js";
export { certificatesIn, trustedRoots } from "./roots.js";
export * from "./routes.js";
export * from "./schedule/index.js";
export type { SessionPeer } from "./session-peer.js";
export * from "./sites.js";
export { SocketLoad, taskRequestsMax } from "./socket-load.js";
export { dockerSocketPaths } from "./socket-paths.js";
export { specWarnings } from "./spec-warnings.js";
export { spreadDescriptors, spreadPath } from "./spread.js";
export * from "./staging.js";
export * from "./stored-images.js";
export * from "./subnet.js";
export * from "./subnet6.js";
export type { LogPart, LogSelector, SwarmLine } from "./swarm-logs.js";
export * from "./task.js";
export * from "./task-names.js";
export * from "./task-socket.js";
export { expandContainer, expandSource, type TemplateFacts } from "./templates.js";
export { misplacedTraefikLabels, pinnedConnectionsHint } from "./traefik.js";
export * from "./underlay.js";
export { usagePeriodMs, usageTasksMax } from "./usage.js";
export * from "./validation/attached-networks.js";
export { clusterName, validateCluster } from "./validation/cluster.js";
export { splitSecurityOption } from "./validation/host-access.js";
export { attemptsMax, checkServiceLimits, portsMax, replicasMax, tasksMax } from "./validation/limits.js";
export {
  ingressVxlanId,
  type NetworkRequest,
  requestedMtu,
  requestedVxlanId,
  validateIpv6,
  validateNetwork,
} from "./validation/network.js";
export { ipv6MtuMin } from "./validation/network-ipv6.js";
export { validatePayload } from "./validation/payload.js";
export { validateService } from "./validation/service.js";
export { TemplateChecker } from "./validation/start.js";
export * from "./volume-archives.js";
export * from "./volume-copier.js";
export * from "./volume-copies.js";
export type { VolumeMoves } from "./volume-moves.js";
export type * from "./volumes.js";
export * from "./wait-reason.js";
export * from "./webhooks.js";
