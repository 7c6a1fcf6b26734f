// What a deployer needs a grant for. Start at grants.ts, then needs.ts.

export { type Grant, grantKinds, isGranted, rootGrants, validateGrants } from "./grants.js";
export * from "./name-pattern.js";
export * from "./need.js";
export { isPlainVolume, networkNeeds, type SwarmFacts, serviceNeeds } from "./needs.js";
export * from "./node-checks.js";
export * from "./stacks.js";
