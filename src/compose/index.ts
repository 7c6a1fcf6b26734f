/**
 * Compose files: reads and merges them as the Compose specification says, and turns them into the objects of a swarm.
 * Files and variables come in as arguments. The CLI loads this area only for `skep stack`.
 *
 * What must stay true:
 * Y1  each error and warning about a file names the file, the line and the key.
 * Y2  each key reaches a request, or a warning says what happens instead, unless the user loses nothing.
 * Y3  the work for a stack has a bound, whatever its files contain.
 * Y4  the printed form of a file gives the same stack as the file.
 *
 * Start at load.ts. schema/ lists the keys with their short forms and merge rules, and convert/ makes the requests.
 */
export { checkRoutes, checkStack } from "./check.js";
export type { BuildSecret, StackBuild } from "./convert/build.js";
export type { Dependency } from "./convert/dependencies.js";
export type { StackNetwork } from "./convert/networks.js";
export type { StackPayload } from "./convert/payloads.js";
export type { PullPolicy } from "./convert/pull-policy.js";
export type { StackService } from "./convert/service.js";
export { convertStack, type Stack } from "./convert/stack.js";
export { type LoadOptions, loadProject, type Project } from "./load.js";
export { ComposeError, Warnings } from "./messages.js";
export { printProject } from "./print.js";
export { analyzeTakeover, type Takeover } from "./takeover.js";
