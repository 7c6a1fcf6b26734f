// Removes the checkout's umask from file modes, so that every clone of a commit gives the same release. Pure.

import type { Entry } from "./entries.ts";

export interface ModeContext {
  readonly umask: number;
  readonly isTracked: boolean;
  /** Whether the file holds a private key. */
  readonly isKey: boolean;
  readonly isReadOnly: boolean;
  /** The mode that the last deploy sent. */
  readonly previous: number | undefined;
}

/** A mode that the umask does not explain was set on purpose, such as 600 for a key, and stays. */
export function sentModeOf(
  { type, mode }: Entry,
  { umask, isTracked, isKey, isReadOnly, previous }: ModeContext,
): number {
  if (type === "symlink") return mode;
  // The mode of a new file or directory under umask 0. `narrowed` is the present mode, writable only by the owner.
  const unmasked = type === "directory" || mode & 0o100 ? 0o777 : 0o666;
  const narrowed = mode & ~0o022;
  if (mode !== (unmasked & ~umask)) return isReadOnly ? narrowed : mode;
  // The mode is just what the umask gives, so it becomes 644 or 755. But under umask 077 a secret looks like any other
  // file. So an untracked file does not become readable, nor does a key, or one that the last deploy sent as private.
  return isTracked && !isKey && previous !== narrowed ? unmasked & ~0o022 : narrowed;
}

/** Whether a file that the umask has closed to others may be sent as readable. */
export const hidesReadModes = (umask: number): boolean => (umask & 0o044) !== 0;

/** Whether a `chmod` that lets others write may leave the mode as the umask has made it. */
export const hidesWriteModes = (umask: number): boolean => (umask & 0o022) !== 0o022;
