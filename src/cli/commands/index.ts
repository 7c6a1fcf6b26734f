// All command groups (nouns) and top-level commands (verbs).

import { migration } from "../../migration/cli/index.js";
import type { Noun, Verb } from "../command.js";
import type { CommandLine } from "../help.js";
import { access } from "./access/index.js";
import { audit } from "./audit.js";
import { backup } from "./backups/index.js";
import { completion } from "./completion.js";
import { compose } from "./compose/index.js";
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
  compose,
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

/** Listed first by `skep --help`, in the order in which a new user needs them. */
export const commonCommands: readonly CommandLine[] = [
  { name: "doctor", about: "Check that a host is ready to run Skep" },
  { name: "swarm init", about: "Create a swarm on this host" },
  { name: "node add", about: "Add hosts to the swarm over SSH" },
  { name: "compose up", about: "Run a project that was written for Docker Compose" },
  { name: "stack deploy", about: "Deploy or update a stack from a Compose file" },
  { name: "stack rollback", about: "Roll back a stack to an earlier release" },
  { name: "service ls", about: "List services" },
  { name: "service logs", about: "Fetch the logs of a service" },
  { name: "service exec", about: "Execute a command in a running task" },
  { name: "service explain", about: "Find out why a service is not running" },
  { name: "system status", about: "Show the swarm's health and current problems" },
  { name: "backup init", about: "Set up nightly backups" },
  { name: "ui", about: "Open the dashboard in a browser" },
];
