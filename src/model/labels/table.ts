// All `skep.` labels that users set. Errors, warnings, grants, flags and the reference follow from this table.

import { socketCertificate, socketRole } from "../access/task-socket.js";
import { clientAddress } from "../networks/client-address.js";
import { drainTime } from "../tasks/connection-draining.js";
import { probeTarget, unhealthyAction } from "../tasks/probe.js";
import { dataPolicy } from "../volumes/data.js";
import { dataWriters } from "../volumes/uses.js";
import { autoscaleLabels } from "./autoscale.js";
import { backupLabels } from "./backups.js";
import { canaryCount, canaryPromoteAfter, canaryTraffic, canaryWeight } from "./canary.js";
import { cronLabels } from "./cron.js";
import { earlyWarningsLabel } from "./early-warnings.js";
import { placementGroup, sidecarLabel, volumesFrom } from "./groups.js";
import type { SkepLabel } from "./label.js";
import { placementLabels } from "./placement.js";
import { previewHostNetwork } from "./previews.js";
import { siteRuleLabels } from "./site-rules.js";
import { httpLabels } from "./sites.js";
import { backupUnsaved } from "./unsaved.js";

export { type Autoscaling, autoscaleTolerance, autoscalingOf } from "./autoscale.js";
export * from "./backups.js";
export { canaryCount, canaryPromoteAfter, canaryTraffic, canaryWeight } from "./canary.js";
export { earlyWarningsLabel } from "./early-warnings.js";
export * from "./groups.js";
export * from "./placement.js";
export { previewHostNetwork } from "./previews.js";
export * from "./site-rules.js";
export * from "./sites.js";
export { backupUnsaved } from "./unsaved.js";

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
