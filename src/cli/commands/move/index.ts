// `skep move …`: a running Docker swarm becomes a Skep swarm on the same engines, one group of services at a time.
import type { Noun } from "../../command.js";
import { check } from "./check.js";

export const move: Noun = {
  name: "move",
  about: "Move in from a Docker swarm",
  verbs: [check],
};
