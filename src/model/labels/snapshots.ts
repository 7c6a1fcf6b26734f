// The label that puts a group's data into a pool.

import { defineLabel } from "./label.ts";
import { oneOfWords } from "./values.ts";

/** @limit Backups: time that a pool keeps the restore points of data that has moved out */
export const formerPointsKeptMs = 7 * 24 * 3_600_000;

export const snapshotsLabel = defineLabel({
  name: "skep.snapshots",
  grant: "none",
  ...oneOfWords(["off", "local", "standby"]),
  default: "off",
  help: 'Keep restore points of the data in a Btrfs pool on its node, which slows down commits ("off", "local", or "standby" to also keep a copy on another node)',
  modes: ["replicated"],
  level: 11,
});
