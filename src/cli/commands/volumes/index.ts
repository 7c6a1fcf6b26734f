// `skep volume …`
import type { Noun } from "../../command.js";
import { backup } from "./backup.js";
import { convert } from "./convert.js";
import { dismiss } from "./dismiss.js";
import { forget } from "./forget.js";
import { inspect } from "./inspect.js";
import { ls } from "./ls.js";
import { move } from "./move.js";
import { prune } from "./prune.js";
import { restore } from "./restore.js";
import { rm } from "./rm.js";

export const volume: Noun = {
  name: "volume",
  about: "Manage volumes across all nodes",
  details:
    "A volume's home is the node that stores its current data. Tasks that mount the\nvolume are scheduled on that node.",
  verbs: [backup, convert, dismiss, forget, inspect, ls, move, prune, restore, rm],
};
