// Skep's JSON for a volume's move. Docker has no such object.

/** The response of `POST /skep/v1/volumes/{name}/move`. */
export interface MoveStarted {
  /** Empty: the volume is on that node already. */
  readonly ID: string;
  readonly NodeID: string;
  readonly Hostname: string;
  /** The volumes that move together. */
  readonly Volumes: readonly string[];
}

/** The response of `GET /skep/v1/volumes/{name}/move`. */
export interface MoveStatus {
  /** The volume's home. */
  readonly NodeID: string;
  readonly Move?: {
    readonly ID: string;
    readonly Phase: "copying" | "switching" | "starting" | "returning";
    readonly DoneBytes: number;
    readonly TotalBytes: number;
  };
  readonly Failure?: { readonly ID: string; readonly Message: string };
  /** The move is over, and the old copy of a directory is about to be renamed. */
  readonly SettingAside?: boolean;
  /** The copy that the last move left of each directory in the volume's group. */
  readonly OldCopies?: readonly { readonly Hostname: string; readonly Path: string }[];
  /** The services whose tasks should run on the volume, without jobs. */
  readonly Services: readonly { readonly ID: string; readonly Name: string }[];
}
