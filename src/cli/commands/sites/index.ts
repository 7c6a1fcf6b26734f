// `skep site …`

import type { Noun } from "../../command.js";
import { logs } from "./logs.js";
import { ls } from "./ls.js";
import { maintenance } from "./maintenance.js";
import { retry } from "./retry.js";

export const site: Noun = {
  name: "site",
  about: "Manage sites: domains that the built-in reverse proxy routes to services",
  verbs: [logs, ls, maintenance, retry],
};
