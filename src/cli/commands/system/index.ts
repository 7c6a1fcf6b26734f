// `skep system …`

import type { Noun } from "../../command.js";
import { backup, restore } from "./backup.js";
import { endDrill } from "./drill.js";
import { history } from "./history.js";
import { info } from "./info.js";
import { status } from "./status.js";

export const system: Noun = {
  name: "system",
  about: "Show the health and history of the swarm, and back up or restore its state",
  verbs: [backup, endDrill, history, info, restore, status],
};
