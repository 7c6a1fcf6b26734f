// Helpers for the paths of bind-mounted directories: which are valid, whether two overlap, and the name that stands for
// a path where one cannot be used.

import { type VolumeCopy } from "../../gen/skep/v1/copies.ts";
import { networkRowHash } from "../networks/rows.ts";

/** @limit Volumes: characters in the path of a directory that Skep backs up, restores or converts */
const pathLengthMax = 1_024;
const readablePartMax = 80;

/** Whether Skep may copy and replace a directory with this path. */
export function isDirectoryPath(path: string): boolean {
  // The path must be absolute and not the root. It may have no control character, no `..` part, and no final `.`.
  return path.length <= pathLengthMax && /^\/+[^/]/.test(path) && !/\p{Cc}|\/\.\.(\/|$)|\/\.\/*$/u.test(path);
}

/** Whether the path is /root or /home/NAME. A move or a restore would rename it, and lock that user out of the host. */
export function isUserHome(path: string): boolean {
  return /^\/(root|home\/[^/]+)\/*$/.test(path);
}

/** Removes repeated and final slashes. */
export function withPlainSlashes(path: string): string {
  if (!path.includes("//") && !path.endsWith("/")) return path;
  return path.replace(/\/+/g, "/").replace(/(.)\/$/, "$1");
}

/** Whether the path is the directory, or lies inside it. */
export function isWithin(path: string, directory: string): boolean {
  const inner = withPlainSlashes(path);
  const outer = withPlainSlashes(directory);
  return (inner[outer.length] ?? "/") === "/" && inner.startsWith(outer);
}

/** Whether two paths share files: they are equal, or one lies inside the other. The root overlaps nothing. */
export function pathsOverlap(a: string, b: string): boolean {
  return isWithin(a, b) || isWithin(b, a);
}

export function lastNameOf(path: string): string {
  return withPlainSlashes(path).split("/").at(-1) ?? "";
}

/**
 * Turns `/srv/db` into `_srv-db-HASH`. No volume begins with `_`. Backup repositories have this name, so it never
 * changes.
 */
export function directoryKey(path: string): string {
  const readable = path
    .slice(1)
    .replace(/[^\w.]/g, "-")
    .slice(-readablePartMax);
  return `_${readable}-${networkRowHash(new TextEncoder().encode(path)).toString(16).padStart(12, "0")}`;
}

/**
 * Guesses from its name that a mount has settings or scripts. The guess never changes a path's role. It softens messages
 * and refusals, and keeps backups from taking the mount for a database's data. Examples: `nginx.conf`, `conf.d/`.
 */
export function bringsSettings(target: string): boolean {
  return /\.(conf|cnf|cfg|ini|toml|ya?ml|sh|sql|env|template)$|\/(Caddyfile|conf\.d|docker-entrypoint[\w-]*\.d)(\/|$)/.test(
    target,
  );
}

/** Many images also keep their data at such a path. So the name counts only if the tasks have written nothing there. */
export function mayBeSettings(target: string): boolean {
  return /^\/etc\/|\/(conf|config|settings)(\/|$)/.test(target);
}

/** The fix for a mounted single file. Skep tracks, moves and consistently backs up only whole directories. */
export const singleFileRemedy = "keep the file in a directory of its own, and mount that directory";

/** The files that only keep a directory in a Git repository. */
export const directoryPlaceholders: ReadonlySet<string> = new Set([".gitkeep", ".keep", ".gitignore"]);

/** Whether a node's bind-mounted directory holds no data. */
export function isBlankDirectory({ isEmpty, hasOnlyPlaceholders = false }: VolumeCopy): boolean {
  return isEmpty || hasOnlyPlaceholders;
}

/**
 * Lists the path and the directories above it, the longest first. A directory that is yet to be made may lie behind a
 * link.
 */
export function withParents(path: string): readonly string[] {
  return path === "" ? [] : [path, ...withParents(path.slice(0, path.lastIndexOf("/")))];
}
