// The `skep.` labels of services. Start at label.ts.

export * from "./check.js";
export type { SkepLabel } from "./label.js";
export * from "./table.js";
