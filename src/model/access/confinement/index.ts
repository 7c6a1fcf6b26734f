// What a deployer needs a grant for. Start at grants.ts, then needs.ts.

export { type Grant, grantKinds, isGranted, rootGrants, validateGrants } from "./grants.ts";
export * from "./name-pattern.ts";
export * from "./need.ts";
export { defaultCapabilities, isPlainVolume, networkNeeds, type SwarmFacts, serviceNeeds } from "./needs.ts";
export * from "./node-checks.ts";
export * from "./stacks.ts";
