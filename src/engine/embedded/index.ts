/**
 * The embedded engine, which simulates containers in memory on an injected clock. It must pass the same acceptance
 * suite as the Docker Engine client.
 *
 * Start at engine.ts; program.ts and label.ts define how commands and labels behave.
 */
export { EmbeddedEngine } from "./engine.js";
export { type EmbeddedRequest, type EmbeddedResponse, handleEmbedded } from "./http.js";
export { simLabel } from "./label.js";
export type { EmbeddedOptions } from "./options.js";
