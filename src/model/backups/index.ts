// Scheduled backups. Start at layout.ts; manager/backups starts the runs.

export * from "./choice.js";
export * from "./files.js";
export * from "./layout.js";
export * from "./pipefail.js";
export * from "./recovery-key.js";
export * from "./room.js";
export type * from "./service.js";
export * from "./source.js";
export * from "./timing.js";
export * from "./verify.js";
