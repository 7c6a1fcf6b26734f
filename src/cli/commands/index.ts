// All command groups (nouns) and top-level commands (subcommands).

import { migration } from "../../migration/cli/index.ts";
import type { Noun, Verb } from "../command.ts";
import type { CommandLine } from "../help.ts";
import { access } from "./access/index.ts";
import { audit } from "./audit.ts";
import { backup } from "./backups/index.ts";
import { completion } from "./completion.ts";
import { compose } from "./compose/index.ts";
import { daemon } from "./daemon.ts";
import { doctor } from "./doctor.ts";
import { image } from "./images/index.ts";
import { job } from "./jobs/index.ts";
import { network } from "./network/index.ts";
import { node } from "./node/index.ts";
import { notify } from "./notify.ts";
import { config, secret } from "./payload/index.ts";
import { registry } from "./registry/index.ts";
import { service } from "./service/index.ts";
import { site } from "./sites/index.ts";
import { stack } from "./stack/index.ts";
import { swarm } from "./swarm/index.ts";
import { system } from "./system/index.ts";
import { info } from "./system/info.ts";
import { version } from "./system/version.ts";
import { top } from "./top.ts";
import { ui } from "./ui.ts";
import { volume } from "./volumes/index.ts";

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
