/**
 * The engine that runs containers, behind one interface. It is either Docker's, over its socket (`docker/`), or a
 * simulated one in memory (`embedded/`). Must stay true: code outside this folder does not know which one it uses, and
 * both pass the same acceptance suite. Start at engine.ts.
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
