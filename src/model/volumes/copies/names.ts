// The names of the extra volumes that a move leaves on its target.

/** `staging`: a move fills it. `aside`: an older copy that had the volume's name when a move arrived. */
export type CopyKind = "staging" | "aside";

/** `suffix` has only letters and digits, such as the id of the move. */
export function copyName(volume: string, kind: CopyKind, suffix: string): string {
  return `${volume}.skep-${kind}-${suffix}`;
}

/** Undefined: an ordinary volume. */
export function parseCopyName(name: string): { volume: string; kind: CopyKind; suffix: string } | undefined {
  const [, volume, kind, suffix] = /^(.+)\.skep-(staging|aside)-([a-zA-Z0-9]+)$/.exec(name) ?? [];
  return volume === undefined || suffix === undefined ? undefined : { volume, kind: kind as CopyKind, suffix };
}
