// `skep image …`
import type { Noun } from "../../command.js";
import { ls } from "./ls.js";
import { prune } from "./prune.js";
import { push } from "./push.js";

export const image: Noun = {
  name: "image",
  about: "Manage the images that the managers store",
  verbs: [ls, prune, push],
};
