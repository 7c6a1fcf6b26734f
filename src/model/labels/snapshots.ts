// The label that puts a group's data into a pool.

import { defineLabel } from "./label.ts";
import { oneOfWords } from "./values.ts";

/** @limit Backups: time that a pool keeps the restore points of data that has moved out */
export const formerPointsKeptMs = 7 * 24 * 3_600_000;

/** With fewer, the loss of one host can cost the quorum that a failover needs. */
export const failoverManagersMin = 3;

export const snapshotsLabel = defineLabel({
  name: "skep.snapshots",
  grant: "none",
  ...oneOfWords(["off", "local", "standby", "failover"]),
  default: "off",
  help: 'Keep restore points of the data in a Btrfs pool on its node, which slows down commits ("off", "local", "standby" to also keep a copy on another node, or "failover" to switch to that copy automatically)',
  modes: ["replicated"],
  level: 11,
});
