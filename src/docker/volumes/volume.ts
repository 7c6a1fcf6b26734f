// The volumes of the whole swarm. Docker has no such objects.

/** The response of GET /skep/v1/volumes. */
export interface SwarmVolumeList {
  readonly Volumes: readonly SwarmVolume[];
  /** Names each node that did not respond. */
  readonly Warnings: readonly string[];
}

/** What the managers know of a volume or a bind mount, without asking a node. */
export interface VolumeRecord {
  /** The volume's name, or the absolute path of the bind mount. */
  readonly Name: string;
  /** The node that has the data. Absent: the volume is not the only copy of any replica's data, or its data was forgotten. */
  readonly Home?: VolumeNode;
  /** The home has said that it lacks the data, or has something else under its name. */
  readonly Loss?: "missing" | "replaced";
  /** A node that has the hostname of the lost home, and joined later. */
  readonly Rejoined?: VolumeNode;
  /** The stale copies that have files, while the home's copy is out of reach. The newest comes first. */
  readonly Stale?: readonly { readonly Node: VolumeNode; readonly LastWrite: string }[];
  /** The nodes that may have the data that was given up, and have not been looked at since. */
  readonly Abandoned?: readonly VolumeNode[];
  /** The nodes whose copies have writes that a restore has left behind, until a user dismisses them. */
  readonly Newer?: readonly VolumeNode[];
  /** The nodes on which replicas have written copies of their own. The home lacks those files. */
  readonly Split?: readonly VolumeNode[];
  /** The volume that has taken this directory's place. */
  readonly ConvertedTo?: string;
  /** The last service that wrote to a directory that is no longer mounted. */
  readonly FormerService?: string;
  /** For a retained anonymous volume: its path in the containers. */
  readonly RetainedAt?: string;
  /** The services that name it. */
  readonly Services: readonly string[];
  readonly Move?: {
    readonly To: VolumeNode;
    readonly Phase: "copying" | "switching";
    /** False: a drain or a constraint caused the move. */
    readonly Requested: boolean;
    readonly StartedAt: string;
  };
  /** Why the last move failed. */
  readonly Failure?: {
    readonly To?: VolumeNode;
    readonly Message: string;
    readonly At: string;
    readonly Count: number;
    /** False: a drain or a constraint caused the move, and Skep tries again. */
    readonly Requested: boolean;
  };
  /** The last time that a task started, or may have started, without this data. */
  readonly Warning?: { readonly Message: string; readonly At: string };
  /** The worst problem comes first. */
  readonly Problems: readonly VolumeProblem[];
}

export interface VolumeProblem {
  readonly Kind: "lost home" | "left behind" | "failed move" | "anonymous volume";
  /** Whole sentences. */
  readonly Message: string;
  readonly WouldHelp: readonly string[];
}

export interface SwarmVolume extends VolumeRecord {
  /** The home's copy comes first. */
  readonly Copies: readonly SwarmVolumeCopy[];
  /** Present: another node keeps a copy of the volume's pool. */
  readonly Standby?: {
    readonly Node: VolumeNode;
    /** The seconds since the copy last equalled the home's data. Absent: it is incomplete, or its node is away. */
    readonly Age?: number;
    /** Present: it would take over by itself if the home were lost now. */
    readonly Failover?: true;
  };
}

export interface VolumeNode {
  readonly ID: string;
  readonly Hostname: string;
  readonly State: "ready" | "down" | "removed";
}

/**
 * `local`: a node's own volume, which has no home. `remote`: the data is not on the node. `set aside`: an older copy
 * that a move found on its target. `staging`: a move or a backup uses it. `unfinished`: that has ended.
 */
export type CopyRole = "home" | "stale" | "local" | "remote" | "set aside" | "staging" | "unfinished";

export interface SwarmVolumeCopy {
  /** The name on the node. Only staging and set-aside copies differ from the volume's name. */
  readonly Name: string;
  readonly Node: VolumeNode;
  readonly Role: CopyRole;
  /** `unknown`: the node did not respond. `missing`: the node answered, and has no such copy. */
  readonly Presence: "present" | "missing" | "unknown";
  readonly Driver: string;
  readonly Options: Readonly<Record<string, string>>;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mountpoint: string;
  readonly CreatedAt: string;
  /** Without the containers of ended tasks. */
  readonly Containers: readonly string[];
  /** Absent: it was not asked for, or the node cannot read the files. */
  readonly Usage?: {
    readonly Size: number;
    readonly Files: number;
    readonly LastWrite?: string;
    /** The true values may be higher. */
    readonly Partial: boolean;
  };
  /** Present: the files are in a pool, which has them and the rest of their project, or they have just left it. */
  readonly Pool?: {
    readonly Name: string;
    /** The disk space of the pool, and the part of it that data and restore points use. */
    readonly Size: number;
    readonly Used: number;
    /** The number of restore points, and the times of the first and the last. */
    readonly Points: number;
    readonly Oldest?: string;
    readonly Newest?: string;
    /** About the part of `Used` that only the pool's restore points take. Absent: it was not measured. */
    readonly PointsSize?: number;
    /** Present: the files have left the pool, and their restore points are deleted at this time. */
    readonly KeptUntil?: string;
  };
}

/** The response to a removal or a prune. */
export interface VolumeRemoval {
  /** In a dry run: the copies that would be removed. */
  readonly Removed: readonly SwarmVolumeCopy[];
  readonly Warnings: readonly string[];
  readonly Errors: readonly string[];
}

export const copyStates = [
  ...["home", "stale", "local", "remote", "set aside", "staging", "unfinished"],
  ...["moving", "failed move", "node down", "node removed", "missing", "warning", "backup", "forgotten"],
] as const;

/** The STATE of `volume ls`: the copy's role, unless something is wrong with the home. */
export function stateOfCopy(volume: VolumeRecord, { Role, Presence }: SwarmVolumeCopy): (typeof copyStates)[number] {
  if (Role !== "home") return Role;
  const state = stateOfHome(volume);
  return state === "home" && Presence === "missing" ? "missing" : state;
}

export function stateOfHome({
  Home,
  Loss,
  Move,
  Failure,
  Warning,
  Problems,
}: VolumeRecord): (typeof copyStates)[number] {
  const lacksFiles = Problems.some(({ Kind }) => Kind === "anonymous volume");
  if (Home === undefined) return lacksFiles ? "warning" : "forgotten";
  if (Home.State === "down") return "node down";
  if (Home.State === "removed") return "node removed";
  // A backup or a restore stops the tasks through a move to the home itself.
  if (Move) return Move.To.ID === Home.ID ? "backup" : "moving";
  if (Loss) return "missing";
  if (Warning || lacksFiles) return "warning";
  return Failure ? "failed move" : "home";
}
