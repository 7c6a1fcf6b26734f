/**
 * The container engine interface, with two implementations: a client for the Docker Engine socket (`docker/`) and an
 * in-memory simulation (`embedded/`).
 *
 * Invariants: callers do not know which one they use, and both pass the same acceptance suite. Start at engine.ts.
 */
export { type EngineAddress, parseEngineAddress, type SocketAddress } from "./address.js";
export * from "./attached.js";
export { bounds as engineBounds } from "./bounds.js";
export { DockerEngine, type ServeImage } from "./docker/index.js";
export * from "./embedded/index.js";
export type * from "./engine.js";
export type { ExecProcess } from "./exec.js";
export type { ImageStore, StoredImage } from "./images.js";
export { openEngine } from "./open.js";
export * from "./published.js";
export type { EngineVolume } from "./volumes.js";
