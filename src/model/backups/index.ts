// Scheduled backups. Start at layout.ts; manager/backups decides when a run starts.

export * from "./choice.js";
export * from "./layout.js";
export * from "./recovery-key.js";
export * from "./source.js";
export * from "./tags.js";
