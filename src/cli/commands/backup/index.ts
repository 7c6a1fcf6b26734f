// `skep backup …`
import type { Noun } from "../../command.js";
import { restore } from "./restore.js";
import { snapshots } from "./snapshots.js";

export const backup: Noun = {
  name: "backup",
  about: "Manage the scheduled backups of volumes and of the swarm's state",
  verbs: [restore, snapshots],
};
