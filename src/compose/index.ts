/**
 * Parses and merges Compose files according to the Compose specification, and converts them to swarm objects. Files and
 * variables are passed in as arguments. The CLI loads this area only for `skep stack` and `skep compose`.
 *
 * Invariants:
 * Y1  Every error and warning about a file gives the file, line and key.
 * Y2  Every key is either applied or gets a warning that says what happens instead, unless ignoring it is harmless.
 * Y3  The work per stack is bounded, whatever its files contain.
 * Y4  Printing a file and loading the output yields the same stack.
 *
 * Start at load.ts. schema/ defines the keys, their short syntax and merge rules; convert/ builds the API requests.
 */
export { checkRoutes, checkStack } from "./check.js";
export type { BuildSecret, StackBuild } from "./convert/build.js";
export type { Dependency } from "./convert/dependencies.js";
export type { StackVolume } from "./convert/mounts.js";
export type { StackNetwork } from "./convert/networks.js";
export type { StackPayload } from "./convert/payloads.js";
export { parsePorts } from "./convert/ports.js";
export type { PullPolicy } from "./convert/pull-policy.js";
export type { Defaults } from "./convert/scope.js";
export type { StackService } from "./convert/service.js";
export { convertStack, type Stack } from "./convert/stack.js";
export { type LoadOptions, loadProject, type Project } from "./load.js";
export { ComposeError, Warnings } from "./messages.js";
export { outlineOf, type ServiceOutline, type VolumeOutline } from "./outline.js";
export { plainProject, printPlain, printProject, withOnlyServices } from "./print.js";
export { analyzeTakeover, type Takeover } from "./takeover.js";
export { environmentOf, variablesOf } from "./variables.js";
