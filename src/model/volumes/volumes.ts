// The interface through which the leader reaches the volumes of all nodes.

import type { CopiesAnswer, VolumeCopy } from "../../gen/skep/v1/copies.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";

export interface NodeVolumes {
  /** Asks the nodes for their copies. Each node that the swarm has gets an entry. Never rejects. */
  list(query: CopiesQuery): Promise<readonly NodeCopies[]>;
  /**
   * Removes these volumes of one node with the containers of their ended tasks, unless another container uses them. A
   * missing volume is no error. Never rejects.
   */
  remove(nodeId: string, names: readonly string[]): Promise<Removal>;
  /** Removes the volumes whose label has this value, unless a container uses them. Never rejects. */
  prune(label: string, value: string, nodeIds?: readonly string[]): Promise<readonly PrunedNode[]>;
}

export interface CopiesQuery {
  /** Names of volumes, and absolute paths of bind-mounted directories. Absent: all named volumes. */
  readonly names?: readonly string[] | undefined;
  /** Absent: all nodes. */
  readonly nodeIds?: readonly string[] | undefined;
  /** Also reads the size and the last write of each copy, for at most 10 s. */
  readonly measure?: boolean;
  /** Present: the nodes are the homes of these volumes, and report their marks. It lists the known marks. */
  readonly marks?: readonly string[];
  /** Also asks whether each node can copy volumes, and for its free space. */
  readonly asksRoom?: boolean;
  /** Also asks whether each node can make a pool, and for all restore points. */
  readonly asksPool?: boolean;
  /** Also lists the files in each bind-mounted directory. */
  readonly listsFiles?: boolean;
  /** Also has the tasks search their anonymous volumes among `names` for a first write. */
  readonly searchesWrites?: boolean;
  /** The answers may leave out a directory's `laid`, which needs a walk of all synced files. */
  readonly isBrief?: boolean;
  /** The directories among `names` whose copies need only `realPath`. */
  readonly resolvedOnly?: readonly string[];
  /** How long a node may take. Absent: 20 s. */
  readonly withinMs?: number;
}

/** A node without an answer may have any copy. */
export type NodeCopies =
  | ({ readonly node: Node; readonly copies: readonly VolumeCopy[]; readonly unanswered?: undefined } & NodeDataFacts)
  | { readonly node: Node; readonly copies?: undefined; readonly unanswered: Unanswered };

export type NodeDataFacts = Partial<
  Pick<CopiesAnswer, "removedMarks" | "keepsData" | "freeBytes" | "copyObstacle" | "idMapping" | "poolObstacle">
>;

export interface Unanswered {
  /** `away`: no session. `old`: its Skep ignores the request. `silent`: no answer in time. `failed`: it cannot tell. */
  readonly kind: "away" | "old" | "silent" | "failed";
  readonly message: string;
}

export interface Removal {
  readonly removed: readonly string[];
  /** Empty: the node has no such volume any more. */
  readonly errors: readonly string[];
}

export interface PrunedNode extends Removal {
  readonly node: Node;
}
