// The label that puts a group's data into a pool.

import { defineLabel } from "./label.ts";
import { oneOfWords } from "./values.ts";

export const snapshotsLabel = defineLabel({
  name: "skep.snapshots",
  grant: "none",
  ...oneOfWords(["off", "local"]),
  default: "off",
  help: 'Keep restore points of the data in a Btrfs pool on its node, which slows down commits ("off", or "local")',
  modes: ["replicated"],
  level: 11,
});
