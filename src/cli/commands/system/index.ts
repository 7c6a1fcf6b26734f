// `skep system …`

import type { Noun } from "../../command.ts";
import { backup } from "./backup.ts";
import { endDrill } from "./drill.ts";
import { history } from "./history.ts";
import { info } from "./info.ts";
import { restore } from "./restore.ts";
import { status } from "./status.ts";

export const system: Noun = {
  name: "system",
  about: "Show the health and history of the swarm, and back up or restore its state",
  verbs: [backup, endDrill, history, info, restore, status],
};
