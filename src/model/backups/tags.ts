// The tags of Skep's snapshots, and their order. Clocks may be wrong, so numbers come before times.

export interface SnapshotTags {
  readonly kind: "files" | "dump" | "state" | "claim";
  /** The id of the swarm that made it. */
  readonly swarm: string;
  readonly generation: number;
  /** Counts the snapshots of a repository. */
  readonly number: number;
  /** Unknown data had taken the volume's name. */
  readonly isUnconfirmed: boolean;
  /** The volume's labels. */
  readonly labels: Readonly<Record<string, string>>;
  /** As `TransferResult.idMapping`. */
  readonly idMapping: string;
  /** As `BackupSettings.claim`. Only a claim has it. */
  readonly claim: string;
}

export interface TaggedSnapshot {
  readonly id: string;
  readonly timeMs: number;
  readonly tags: SnapshotTags;
}

const kinds = ["files", "dump", "state", "claim"] as const;

/** restic splits a tag at commas, so texts are percent-encoded. */
export function encodeTags(
  tags: Pick<SnapshotTags, "kind" | "swarm" | "generation" | "number"> & Partial<SnapshotTags>,
): string[] {
  const encode = (text: string): string => encodeURIComponent(Buffer.from(text).toString());
  return [
    `skep=${tags.kind}`,
    `swarm=${tags.swarm}`,
    `generation=${tags.generation}`,
    `number=${tags.number}`,
    ...(tags.isUnconfirmed ? ["unconfirmed"] : []),
    ...(tags.claim ? [`claim=${tags.claim}`] : []),
    ...(tags.idMapping ? [`ids=${encode(tags.idMapping)}`] : []),
    ...Object.entries(tags.labels ?? {}).map(([name, value]) => `label=${encode(name)}=${encode(value)}`),
  ];
}

/** Undefined: Skep did not make the snapshot, and leaves it alone. */
export function decodeTags(texts: readonly string[]): SnapshotTags | undefined {
  const pairs = texts.map((text) => text.split("="));
  const textOf = (name: string): string => pairs.find(([first]) => first === name)?.[1] ?? "";
  const kind = kinds.find((each) => each === textOf("skep"));
  const [generation, number] = [textOf("generation"), textOf("number")];
  if (kind === undefined || !/^\d{1,15}$/.test(generation) || !/^\d{1,15}$/.test(number)) return undefined;
  const labels = pairs.filter(([first]) => first === "label");
  return {
    kind,
    swarm: textOf("swarm"),
    generation: Number(generation),
    number: Number(number),
    isUnconfirmed: texts.includes("unconfirmed"),
    labels: Object.fromEntries(labels.map(([, name = "", value = ""]) => [decode(name), decode(value)])),
    idMapping: decode(textOf("ids")),
    claim: textOf("claim"),
  };
}

/** Skep's own snapshots, oldest first: by generation, then by number. */
export function taggedSnapshots<T extends { readonly timeMs: number; readonly tags: readonly string[] }>(
  snapshots: readonly T[],
): (Omit<T, "tags"> & { readonly tags: SnapshotTags })[] {
  return snapshots
    .flatMap((snapshot) => {
      const tags = decodeTags(snapshot.tags);
      return tags ? [{ ...snapshot, tags }] : [];
    })
    .sort((a, b) => a.tags.generation - b.tags.generation || a.tags.number - b.tags.number || a.timeMs - b.timeMs);
}

/** What a restore takes unless the user names a snapshot. `snapshots` come from `taggedSnapshots`. */
export function latestSnapshot<T extends Pick<TaggedSnapshot, "tags">>(snapshots: readonly T[]): T | undefined {
  return snapshots.findLast(({ tags }) => !tags.isUnconfirmed);
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
