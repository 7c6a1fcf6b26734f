// All command groups (nouns) and top-level commands (verbs).

import { migration } from "../../migration/cli/index.js";
import type { Noun, Verb } from "../command.js";
import { access } from "./access/index.js";
import { audit } from "./audit.js";
import { backup } from "./backups/index.js";
import { completion } from "./completion.js";
import { daemon } from "./daemon.js";
import { doctor } from "./doctor.js";
import { image } from "./images/index.js";
import { job } from "./jobs/index.js";
import { network } from "./network/index.js";
import { node } from "./node/index.js";
import { notify } from "./notify.js";
import { config, secret } from "./payload/index.js";
import { registry } from "./registry/index.js";
import { service } from "./service/index.js";
import { site } from "./sites/index.js";
import { stack } from "./stack/index.js";
import { swarm } from "./swarm/index.js";
import { system } from "./system/index.js";
import { info } from "./system/info.js";
import { version } from "./system/version.js";
import { top } from "./top.js";
import { ui } from "./ui.js";
import { volume } from "./volumes/index.js";

export const nouns: readonly Noun[] = [
  access,
  backup,
  completion,
  config,
  image,
  job,
  migration,
  network,
  node,
  notify,
  registry,
  secret,
  service,
  site,
  stack,
  swarm,
  system,
  volume,
];

export const topVerbs: readonly Verb[] = [audit, daemon, doctor, info, top, ui, version];
