// What the parts of a node's erasure share: their modules, and the list that they fill.

import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import type { LocalUsageCopy } from "../../model/index.ts";
import type { RemovalModules } from "../engine-modules.ts";
import type { WorkerHost } from "../host-modules.ts";
import type { ImageCollector } from "../images/collector.ts";
import type { FailedLogs, RetainedLogs } from "../logs/index.ts";
import type { ProjectFiles } from "../project-files/project-files.ts";
import type { LocalState } from "../state.ts";

export type EraseModules = RemovalModules &
  Partial<Pick<WorkerHost, "files" | "pools" | "syncedDirectories" | "volumeFiles">> & {
    readonly state: LocalState;
    readonly tasks: { readonly assignments: readonly TaskAssignment[]; flushed(): Promise<void> };
    readonly usageCopy?: () => LocalUsageCopy | undefined;
    readonly imageCollector: ImageCollector | undefined;
    readonly failedLogs: FailedLogs | undefined;
    readonly projectFiles: ProjectFiles | undefined;
    readonly retainedLogs?: RetainedLogs | undefined;
  };

type Deletion = () => Promise<unknown> | undefined;

/**
 * What the erasure of a stack has found on this node. The deletions run in order, and their keys are shown to the user.
 */
export interface Findings {
  readonly data: Map<string, Deletion>;
  readonly images: Map<string, Deletion>;
  /** Records and logs, which are not listed. */
  readonly traces: Deletion[];
  /** What stays, with the reason for each. */
  readonly kept: Record<string, string>;
  /** The volumes that the stack names, but another stack has created. */
  readonly foreignVolumes: string[];
}
