/**
 * Runs restic, which stores the backups. `model/backups/restic.ts` has the interface. Must stay true: no secret reaches a command
 * line, a disk or a message, a failed run leaves no snapshot, and restic ends when its caller or the daemon does. Start
 * at host/restic.ts.
 */

export { type MemoryFolders, MemoryRestic } from "./memory.js";
