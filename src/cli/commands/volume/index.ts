// `skep volume …`
import type { Noun } from "../../command.js";
import { dismiss } from "./dismiss.js";
import { forget } from "./forget.js";
import { inspect } from "./inspect.js";
import { ls } from "./ls.js";
import { move } from "./move.js";
import { prune } from "./prune.js";
import { rm } from "./rm.js";

export const volume: Noun = {
  name: "volume",
  about: "Manage the volumes of all nodes",
  verbs: [dismiss, forget, inspect, ls, move, prune, rm],
};
