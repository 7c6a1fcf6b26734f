// All `skep.` labels that users set. Errors, warnings, grants, flags and the reference follow from this table.

import { socketCertificate, socketRole } from "../access/task-socket.ts";
import { clientAddress } from "../networks/client-address.ts";
import { drainTime } from "../tasks/connection-draining.ts";
import { probeTarget, unhealthyAction } from "../tasks/probe.ts";
import { dataPolicy } from "../volumes/data.ts";
import { dataWriters } from "../volumes/uses.ts";
import { autoscaleLabels } from "./autoscale.ts";
import { backupLabels } from "./backups.ts";
import { canaryCount, canaryPromoteAfter, canaryTraffic, canaryWeight } from "./canary.ts";
import { cronLabels } from "./cron.ts";
import { earlyWarningsLabel } from "./early-warnings.ts";
import { placementGroup, sidecarLabel, volumesFrom } from "./groups.ts";
import type { SkepLabel } from "./label.ts";
import { placementLabels } from "./placement.ts";
import { previewHostNetwork } from "./previews.ts";
import { restorePointLabel } from "./restore-point.ts";
import { siteRuleLabels } from "./site-rules.ts";
import { httpLabels } from "./sites.ts";
import { snapshotsLabel } from "./snapshots.ts";
import { backupUnsaved } from "./unsaved.ts";

export { type Autoscaling, autoscaleTolerance, autoscalingOf } from "./autoscale.ts";
export * from "./backups.ts";
export { canaryCount, canaryPromoteAfter, canaryTraffic, canaryWeight } from "./canary.ts";
export { earlyWarningsLabel } from "./early-warnings.ts";
export * from "./groups.ts";
export * from "./placement.ts";
export { previewHostNetwork } from "./previews.ts";
export { restorePointLabel } from "./restore-point.ts";
export * from "./site-rules.ts";
export * from "./sites.ts";
export { failoverManagersMin, formerPointsKeptMs, snapshotsLabel } from "./snapshots.ts";
export { backupUnsaved } from "./unsaved.ts";

export const skepLabels: readonly SkepLabel<unknown>[] = [
  // Each feature keeps its rows in its own file.
  dataPolicy,
  dataWriters,
  clientAddress,
  drainTime,
  probeTarget,
  unhealthyAction,
  socketRole,
  socketCertificate,
  canaryCount,
  canaryPromoteAfter,
  canaryTraffic,
  canaryWeight,
  ...httpLabels,
  ...siteRuleLabels,
  ...cronLabels,
  ...backupLabels,
  backupUnsaved,
  snapshotsLabel,
  restorePointLabel,
  ...placementLabels,
  placementGroup,
  sidecarLabel,
  volumesFrom,
  ...autoscaleLabels,
  previewHostNetwork,
  earlyWarningsLabel,
];

/** Labels of a spec that Skep's own programs set. They get no warning, and need no grant. */
export const internalLabels: readonly string[] = [
  "skep.stack.anonymous",
  "skep.stack.client",
  "skep.stack.config-hash",
  "skep.stack.confined",
  "skep.stack.defaults",
  "skep.stack.expose",
  "skep.stack.host-routes",
  "skep.stack.on-stop",
  "skep.stack.pull",
  "skep.stack.container-name",
  "skep.stack.renewed",
  "skep.stack.run-lifetime",
  "skep.stack.run-read-only",
  "skep.stack.record",
  "skep.stack.members",
  "skep.stack.unpaired",
  "skep.sim",
];
