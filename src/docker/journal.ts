// GET /skep/v1/journal, what happened in the swarm. Docker has no such call.

/** How much of the requested period a response covers. */
export interface Coverage {
  /** One sentence for each part of the period that the response may lack. */
  readonly Incomplete: readonly string[];
  /** Present if the period begins before the swarm did. */
  readonly SwarmCreatedAt?: string;
}

export interface Journal extends Coverage {
  /** The swarm's time, which is that of most nodes. */
  readonly At: string;
  /** False until all managers have a version with a journal. `Entries` then has only the changes of users. */
  readonly IsRecording: boolean;
  /** Oldest first, by `Time`. */
  readonly Entries: readonly JournalEntry[];
  /** More entries matched than `tail` allows. The newest are listed. */
  readonly Truncated: boolean;
}

export interface JournalEntry {
  /** It stays the same while repeats are added. */
  readonly ID: string;
  /** When it happened, or first happened. */
  readonly Time: string;
  /** The last repeat, or the end of a time without a leader. Otherwise the same as `Time`. */
  readonly LastTime: string;
  /** How often it happened. */
  readonly Count: number;
  readonly Kind: JournalKind;
  /** A fixed word within the kind, such as `began` and `ended`, or `down` and `rebooted`. Later releases add words. */
  readonly Action: string;
  /** `ok`: something works again, or has succeeded. `info`: neither good nor bad. */
  readonly Severity: "failure" | "warning" | "ok" | "info";
  readonly Object: JournalObject;
  /** The stack of the object, or "". */
  readonly Stack: string;
  /** The hostname of the node on which it happened, or "". */
  readonly Node: string;
  /** Whole sentences, which name the object. They quote no log and no spec. */
  readonly Message: string;
  /** The number of the release, for a deploy or a rollback of a stack. */
  readonly Release?: number;
  /** The names of the services that the release changed. */
  readonly Services?: readonly string[];
  /** The kind of the problem, such as `node-not-ready`. */
  readonly Problem?: string;
}

/** Later releases add kinds. */
export type JournalKind =
  "problem" | "deploy" | "rollback" | "crash" | "oom" | "node" | "election" | "move" | "backup" | "restore";

export interface JournalObject {
  readonly Type: "swarm" | "node" | "stack" | "service" | "volume" | "registry";
  /** A stack's or a volume's ID is its name. */
  readonly ID: string;
  readonly Name: string;
}
