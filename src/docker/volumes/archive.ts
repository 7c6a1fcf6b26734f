// The responses of /skep/v1/volumes/{name}/backup and …/restore. They are frames with the header of Docker's streams.

/** `bytes`: a piece of the archive. `failure`: a text. The others have JSON. `failure` or `result` is the last frame. */
export const archiveFrames = { bytes: 1, progress: 2, failure: 3, result: 4 } as const;

export interface ArchiveStatus {
  /** The id under which a restore takes its archive. */
  readonly ID?: string;
  readonly Step: "preparing" | "copying" | "stopping" | "sending" | "receiving" | "flushing" | "asking" | "downloading";
  readonly DoneBytes: number;
  /** 0: unknown. */
  readonly TotalBytes: number;
}

export interface ArchiveOutcome {
  readonly NodeID: string;
  readonly Hostname: string;
  /** The volume that has the data from before a restore. */
  readonly Previous?: string;
  /** The outcomes for the volumes in `with`, in the same order. */
  readonly With?: readonly ArchiveOutcome[];
  /** How a backup kept the volume's writers still, and for how many nanoseconds. */
  readonly Quiesced?: { readonly How: "paused" | "stopped"; readonly Duration: number };
  /** The archive is whole, but a writer does not run again. A warning has the reason. */
  readonly WriterDown?: boolean;
  readonly Warnings: readonly string[];
}
