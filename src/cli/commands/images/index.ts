// `skep image …`
import type { Noun } from "../../command.js";
import { ls } from "./ls.js";
import { prune } from "./prune.js";
import { push } from "./push.js";

export const image: Noun = {
  name: "image",
  about: "Manage images stored on the swarm's managers",
  verbs: [ls, prune, push],
};
