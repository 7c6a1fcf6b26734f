import type { SwarmDefaults } from "../../../src/docker/index.js";
import "../operations.js";

declare module "../operations.js" {
  interface Operations {
    /** Returns the swarm's version of the defaults, and the value of each setting that depends on it. */
    "GET /defaults": { answer: SwarmDefaults };
  }
}
