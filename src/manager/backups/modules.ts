// The dependencies that the leader passes to the backup code.

import type { Random } from "../../base/index.ts";
import type { Usage } from "../../docker/index.ts";
import type { BlobDirectories, NodeVolumes, Restic } from "../../model/index.ts";
import type { LoopModules } from "../../store/index.ts";
import type { RequestHooks } from "../control/index.ts";
import type { Copier, TransferJobs, VolumeLocks } from "../volumes/transfer/index.ts";
import type { AssignmentOf } from "./recovery/index.ts";

/** Gives the swarm's state as `skep system backup` writes it. */
export type SaveState = () => Promise<AsyncIterable<Uint8Array>>;

export interface BackupModules extends LoopModules {
  readonly random: Random;
  /** Absent: this manager cannot run programs. */
  readonly restic?: Restic | undefined;
  readonly saveState?: SaveState | undefined;
  /** Absent: this manager stores no images. */
  readonly imageFiles?: { readonly blobs: BlobDirectories } | undefined;
  readonly jobs: TransferJobs;
  readonly copier: Pick<Copier, "checkFreeSpace" | "discard">;
  readonly locks: VolumeLocks;
  readonly volumes: Pick<NodeVolumes, "list">;
  readonly taskAssignment: AssignmentOf;
  readonly usageOn: (nodeId: string) => Usage;
  readonly hooks?: RequestHooks;
  /** A new leader's check of which swarm has claimed the backup target. A rival claim that is found later is new. */
  readonly claimCheck?: { readonly isDone: boolean };
  /** This manager. */
  readonly self: { readonly nodeId: string };
}
