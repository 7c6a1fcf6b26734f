// The `skep.` labels of services. Start at label.ts.

export { type Autoscaling, autoscaleTolerance, autoscalingOf } from "./autoscale.js";
export * from "./backup.js";
export { canaryCount, canaryPromoteAfter, canaryTraffic, canaryWeight } from "./canary.js";
export * from "./check.js";
export * from "./http.js";
export type { SkepLabel } from "./label.js";
export * from "./placement.js";
export { skepLabels } from "./table.js";
export { backupUnsaved } from "./unsaved.js";
