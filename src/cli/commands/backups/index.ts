// `skep backup …`

import type { Noun } from "../../command.js";
import { backupComparison } from "./comparison.js";
import { files } from "./files.js";
import { init, off } from "./init.js";
import { forget, kept } from "./kept.js";
import { ls } from "./ls.js";
import { restore } from "./restore.js";
import { run } from "./run.js";
import { snapshots } from "./snapshots.js";
import { update } from "./update.js";

export const backup: Noun = {
  name: "backup",
  about: "Manage scheduled backups of volumes and the swarm state",
  details: backupComparison,
  verbs: [files, forget, init, kept, ls, off, restore, run, snapshots, update],
};
