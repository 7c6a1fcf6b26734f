// Tells a volume from a later volume of the same name, and remembers which volumes a user removed through Skep.

import type { Engine, EngineVolume } from "../../engine/index.ts";

export interface VolumeMarks {
  /** Empty: the volume has no mark. Undefined: the node cannot tell. */
  read(volume: EngineVolume): Promise<string | undefined>;
  /** The same, but a volume without a mark gets one if the disk takes it: `mark`, or a new one. */
  ensure(volume: EngineVolume, mark?: string): Promise<string | undefined>;
  /** The note outlives the daemon. */
  setRemoved(mark: string, isRemoved: boolean): Promise<void>;
  isRemoved(mark: string): Promise<boolean>;
  readonly diskStamp?: DiskStamp | undefined;
}

/** Tells the host's disk from an earlier snapshot of it, which has the same marks. Neither method rejects. */
export interface DiskStamp {
  /** Returns only a value that is on the disk. */
  read(): Promise<number | undefined>;
  advance(): Promise<void>;
}

/** For an engine whose files are out of reach. Its volumes are only checked to exist. */
export const unreadableMarks: VolumeMarks = {
  read: () => Promise.resolve(undefined),
  ensure: () => Promise.resolve(undefined),
  setRemoved: () => Promise.resolve(),
  isRemoved: () => Promise.resolve(false),
};

/**
 * Runs a user's removal of a volume, which resolves with its success. The note comes first, because the leader may ask
 * at any moment. Without the note, as on a full disk, the volume's task waits.
 */
export async function removeOnPurpose<T extends { readonly isRemoved: boolean }>(
  name: string,
  remove: () => Promise<T>,
  { engine, marks }: { readonly engine: Pick<Engine, "describeVolumes">; readonly marks: VolumeMarks | undefined },
  signal: AbortSignal,
): Promise<T> {
  const [volume] = marks ? await engine.describeVolumes(signal, name).catch(() => []) : [];
  const mark = volume && (await marks?.read(volume));
  const note = async (isRemoved: boolean): Promise<void> => {
    if (mark) await marks?.setRemoved(mark, isRemoved).catch(() => undefined);
  };
  await note(true);
  const outcome = await remove();
  if (!outcome.isRemoved) await note(false);
  return outcome;
}
