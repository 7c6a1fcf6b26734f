// The types that describe what fills a node's disk. Only the leader has these reports, because they are not stored.

import type { DiskContent, DiskSpace } from "../../gen/skep/v1/dispatcher.ts";

/** The timeout for measuring the containers, logs and images of a node that is short of disk space. */
export const diskUsersMs = 30_000;

/** `layers`: what containers have written outside their mounts. `anonymous`: anonymous volumes. */
export type DiskUserKind = "volume" | "directory" | "anonymous" | "layers" | "logs" | "images" | "build cache" | "skep";

export interface DiskContents {
  readonly disks: readonly DiskSpace[];
  /** Absent: the node has not measured its disks. */
  readonly measured?: readonly MeasuredDisk[] | undefined;
}

/** Its users include the volumes and bind-mounted directories. */
export interface MeasuredDisk extends Omit<DiskContent, "paths" | "hasVolumes"> {
  /** What `volume prune` would free on this disk. */
  readonly prunableBytes: number;
}
