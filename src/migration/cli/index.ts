// `skep move …`: a running Docker swarm becomes a Skep swarm on the same engines, one group of services at a time.
import type { Noun } from "../../cli/command.js";
import { back } from "./back.js";
import { check } from "./check.js";
import { copy } from "./copy.js";
import { finish } from "./finish/finish.js";
import { reopen } from "./finish/reopen.js";
import { start } from "./start.js";
import { status } from "./status.js";

export const migration: Noun = {
  name: "move",
  about: "Migrate from Docker Swarm to Skep",
  details:
    "Run 'check', then 'start', then 'finish' (or 'back' to roll back). Services that\n" +
    "share networks or volumes form a group, and are migrated together.",
  verbs: [back, check, copy, finish, reopen, start, status],
};
