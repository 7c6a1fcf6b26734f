/** Moves data into and out of pools, and records what the homes report about them. Start at loop.ts. */
export { PoolLoop } from "./loop.ts";
