// The interface through which the leader copies a volume from one node to another.

/** @limit Volumes: space that a copy leaves free on its node */
export const copyReserveBytes = 32 * 1024 * 1024;

export function megabytes(bytes: number): string {
  return `${Math.round(bytes / 1e6)} MB`;
}

export interface VolumeCopier {
  /**
   * Brings a staging copy on the target up to date, after it checked the free space there. The source never changes.
   * A call may be repeated with the same order, also by another leader, and continues the same staging copy.
   * @throws SwarmError with a sentence for users
   */
  copy(order: CopyOrder, onProgress: (progress: CopyProgress) => void, signal: AbortSignal): Promise<void>;
  /** Makes sure that the node's engine has the image. */
  pull(
    order: Omit<CopyOrder, "isFinal">,
    image: { readonly image: string; readonly registryAuth: string; readonly platform?: string | undefined },
    signal: AbortSignal,
  ): Promise<void>;
  /** Whether both nodes have the volume, no container runs on it, and the copies are alike. Never rejects. */
  isSame(order: Omit<CopyOrder, "isFinal">, signal: AbortSignal): Promise<boolean>;
  /** Renames a directory to PATH.skep-aside-SUFFIX, unless it is gone. */
  setAside(nodeId: string, path: string, suffix: string, signal: AbortSignal): Promise<void>;
  /** Removes the staging copy of a move that failed. Never rejects. */
  discard(order: Omit<CopyOrder, "isFinal">, signal: AbortSignal): Promise<void>;
}

export interface CopyOrder {
  readonly moveId: string;
  readonly volume: string;
  /** The ids of the nodes. */
  readonly from: string;
  readonly to: string;
  /**
   * The last pass. It fails if a container runs on the source. It verifies the copy, flushes it to the disk, and gives
   * it the volume's name. An older copy with that name stays on the target under another name.
   */
  readonly isFinal: boolean;
}

export interface CopyProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}
