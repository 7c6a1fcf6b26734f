// What a node remembers of its tasks: assignments, the last status of each, and the boot in which they ran.

import type { MigrationState, NetworkHead, TaskAssignment } from "../gen/skep/v1/dispatcher.ts";
import type { Hold } from "../gen/skep/v1/lease.ts";
import type { NodeDescription, TaskStatus } from "../gen/skep/v1/objects.ts";

/** When the node last deleted history to free disk space. */
export type Deletions = Pick<NodeDescription, "logsDeletedAt" | "usageDeletedAt">;

export type LocalChange =
  | { readonly kind: "assignment"; readonly assignment: TaskAssignment }
  | { readonly kind: "status"; readonly taskId: string; readonly status: TaskStatus; readonly mustSync?: boolean }
  | { readonly kind: "interrupted" | "resumed"; readonly taskId: string }
  | { readonly kind: "memo"; readonly taskId: string; readonly memo: ContainerMemo }
  | { readonly kind: "forget"; readonly taskId: string; readonly mustSync?: boolean }
  | { readonly kind: "boot"; readonly bootId: string }
  | { readonly kind: "deletions"; readonly deletions: Deletions }
  | { readonly kind: "leases"; readonly leases: readonly Hold[]; readonly mustSync: true }
  | { readonly kind: "migration"; readonly migration: MigrationState | undefined }
  | {
      readonly kind: "network";
      readonly id: string;
      /** Absent: the node has left the network. Then `removed` names all its rows. */
      readonly head: NetworkHead | undefined;
      readonly put: readonly (readonly [key: string, bytes: Uint8Array])[];
      readonly removed: readonly string[];
    };

export interface LocalTask {
  readonly assignment: TaskAssignment;
  /** Absent when the task was assigned and nothing was done yet. */
  readonly status: TaskStatus | undefined;
  /** Set while the task's container must be started again, because it did not end by itself. */
  readonly isInterrupted?: boolean;
  readonly memo?: ContainerMemo | undefined;
}

/** The facts about a task's container that the next daemon cannot get from the engine. */
export interface ContainerMemo {
  /** Absent: the task has created its container. */
  readonly adoption?: Adoption | undefined;
  /**
   * The state of the `post_start` hooks. `again`: they ran in this container under an earlier task, and are due once
   * more.
   */
  readonly postStart?: "done" | "again" | undefined;
  /** The start time of a container that a user has stopped through this node's socket. */
  readonly heldStart?: string | undefined;
  /** The host's IDs of the user that the task runs as. Only a task with project files has them. */
  readonly owner?: { readonly uid: number; readonly gid: number };
  /** The order of the task's claim on its synced directories. */
  readonly filesOrder?: number;
  /** For a sidecar: the start time of the owner's container whose namespaces it has joined. */
  readonly ownerStartedAt?: string | undefined;
  /** By the id of each service in `volumes_from`: the names of its volumes that the container mounts. */
  readonly volumesFrom?: Readonly<Record<string, string>>;
  /** Whether the engine had live restore when the container was last seen running. */
  readonly hadLiveRestore?: boolean;
  /** The process that began at `startedAt` got its stop signal at the wall time `atMs`. */
  readonly stop?: { readonly startedAt: string; readonly atMs: number } | undefined;
}

/** A task's use of the container of an earlier task. */
export interface Adoption {
  readonly containerId: string;
  /** The task that created the container. The container's labels and mounted paths contain this ID. */
  readonly creatorId: string;
  /** True until this task has started the container. Until then, its exit code is that of an earlier task. */
  readonly isPending: boolean;
  /** When this task took the container over. Earlier log lines are not its own. */
  readonly atMs?: number;
}

/** An overlay network as a leader last described it. */
export interface LocalNetwork {
  readonly id: string;
  readonly head: NetworkHead;
  /** Encoded rows. */
  readonly rows: readonly Uint8Array[];
}

export interface LocalContent {
  /** The boot in which tasks last ran; absent at first. */
  readonly bootId: string | undefined;
  readonly tasks: readonly LocalTask[];
  readonly networks: readonly LocalNetwork[];
  /** The migration from Docker's swarm mode, as a leader last described it. */
  readonly migration?: MigrationState;
  readonly deletions?: Deletions;
  readonly leases?: readonly Hold[];
  /**
   * The saved statuses may be stale: a leader may have been told that a task has ended, although `tasks` lacks that.
   */
  readonly isOutdated?: boolean;
}

/**
 * The node's local state. It survives the daemon. After a power cut, the engine and the leader still know what it lost.
 */
export interface LocalState {
  load(): Promise<LocalContent>;
  /** Writes all changes or none. */
  write(changes: readonly LocalChange[]): Promise<void>;
  /** Sets `isOutdated`, even on a full disk. It survives a power cut. Absent: the state has no such mark. */
  setOutdated?(isOutdated: boolean): Promise<void>;
  /** Makes the files lose the tasks that were forgotten. Absent: the state has no files. */
  compact?(): Promise<void>;
}

/** An in-memory state that lasts as long as the object, for simulations. */
export class MemoryState implements LocalState {
  readonly #assignments = new Map<string, TaskAssignment>();
  readonly #statuses = new Map<string, TaskStatus>();
  readonly #interrupted = new Set<string>();
  readonly #memos = new Map<string, ContainerMemo>();
  readonly #networks = new Map<string, { readonly head: NetworkHead; readonly rows: Map<string, Uint8Array> }>();
  #bootId: string | undefined;
  #isOutdated = false;
  #migration: MigrationState | undefined;
  #deletions: Deletions | undefined;
  #leases: readonly Hold[] | undefined;

  load(): Promise<LocalContent> {
    const tasks = [...this.#assignments.values()].map((assignment) => ({
      assignment,
      status: this.#statuses.get(assignment.id),
      ...(this.#interrupted.has(assignment.id) && { isInterrupted: true }),
      memo: this.#memos.get(assignment.id),
    }));
    const networks = [...this.#networks].map(([id, { head, rows }]) => ({ id, head, rows: [...rows.values()] }));
    return Promise.resolve({
      bootId: this.#bootId,
      tasks,
      networks,
      ...(this.#migration && { migration: this.#migration }),
      ...(this.#deletions && { deletions: this.#deletions }),
      ...(this.#leases && { leases: this.#leases }),
      ...(this.#isOutdated && { isOutdated: true }),
    });
  }

  setOutdated(isOutdated: boolean): Promise<void> {
    this.#isOutdated = isOutdated;
    return Promise.resolve();
  }

  write(changes: readonly LocalChange[]): Promise<void> {
    for (const change of changes) this.#apply(change);
    return Promise.resolve();
  }

  #apply(change: LocalChange): void {
    switch (change.kind) {
      case "assignment":
        this.#assignments.set(change.assignment.id, change.assignment);
        return;
      case "status":
        this.#statuses.set(change.taskId, change.status);
        return;
      case "interrupted":
        this.#interrupted.add(change.taskId);
        return;
      case "resumed":
        this.#interrupted.delete(change.taskId);
        return;
      case "memo":
        this.#memos.set(change.taskId, change.memo);
        return;
      case "forget":
        this.#memos.delete(change.taskId);
        this.#interrupted.delete(change.taskId);
        this.#assignments.delete(change.taskId);
        this.#statuses.delete(change.taskId);
        return;
      case "boot":
        this.#bootId = change.bootId;
        return;
      case "deletions":
        this.#deletions = change.deletions;
        return;
      case "leases":
        this.#leases = change.leases;
        return;
      case "migration":
        this.#migration = change.migration;
        return;
      case "network": {
        const rows = this.#networks.get(change.id)?.rows ?? new Map<string, Uint8Array>();
        for (const key of change.removed) rows.delete(key);
        for (const [key, bytes] of change.put) rows.set(key, bytes);
        if (change.head) this.#networks.set(change.id, { head: change.head, rows });
        else this.#networks.delete(change.id);
        return;
      }
      default:
        return change satisfies never;
    }
  }
}
