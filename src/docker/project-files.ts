// POST /skep/v1/folders/locate: which nodes have the paths of a project. Docker has no such call.

export interface PathsRequest {
  readonly Paths: readonly PathQuestion[];
}

export interface PathQuestion {
  /** An absolute path. */
  readonly Name: string;
  /** The placement constraints of the service that mounts the path. */
  readonly Constraints?: readonly string[];
  /** Also list the files in the directory. */
  readonly List?: boolean;
}

/** Counts the nodes that satisfy the constraints. For a deployer that may not mount the path, all of them lack it. */
export interface PathPresence {
  readonly Name: string;
  /**
   * The nodes that have a file there, or a directory with files. Project files count once somebody has changed them.
   */
  readonly Having: number;
  /** The nodes on which a task would find nothing. A drained node does not count. */
  readonly Lacking: number;
  /** The nodes that did not respond. */
  readonly Unknown: number;
  /** Whether a node has synced project files into that path. */
  readonly Laid: boolean;
  /** The stacks that send their files to that path. */
  readonly Stacks: readonly string[];
  /** Whether a node has the path, and a service writes it or a path inside or above it. */
  readonly Written?: boolean;
  /** Identifies each node's directory, so that a client can tell whether it has the same one. */
  readonly Marks?: readonly string[];
  /** With `List`: up to 10,000 files from each node, relative to the path. */
  readonly Entries?: readonly string[];
}
