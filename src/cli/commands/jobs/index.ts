// `skep job …`
import type { Noun } from "../../command.js";
import { history } from "./history.js";
import { logs } from "./logs.js";
import { ls } from "./ls.js";
import { pause, resume } from "./pause.js";
import { run } from "./run.js";

export const job: Noun = {
  name: "job",
  about: "Manage scheduled jobs",
  verbs: [history, logs, ls, pause, resume, run],
};
