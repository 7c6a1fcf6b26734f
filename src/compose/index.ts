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
export { checkRoutes, checkStack } from "./check.ts";
export type { BuildSecret, StackBuild } from "./convert/build.ts";
export type { Dependency } from "./convert/dependencies.ts";
export type { StackVolume } from "./convert/mounts.ts";
export type { StackNetwork } from "./convert/networks.ts";
export type { StackPayload } from "./convert/payloads.ts";
export { parsePorts } from "./convert/ports.ts";
export type { PullPolicy } from "./convert/pull-policy.ts";
export type { Defaults } from "./convert/scope.ts";
export type { StackService } from "./convert/service.ts";
export { convertStack, type Stack } from "./convert/stack.ts";
export { type LoadOptions, loadProject, type Project } from "./load.ts";
export { ComposeError, Warnings } from "./messages.ts";
export { outlineOf, type ServiceOutline, type VolumeOutline } from "./outline.ts";
export { plainProject, printPlain, printProject, withOnlyServices } from "./print.ts";
export { type ExportLayout, ReversedFile } from "./reverse/file.ts";
export { analyzeTakeover, type Takeover } from "./takeover.ts";
export { environmentOf, variablesOf } from "./variables.ts";
