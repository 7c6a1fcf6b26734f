import type { NodePath } from "../../../src/docker/index.js";
import "../operations.js";

declare module "../operations.js" {
  interface Operations {
    /** Shows a node's network paths to its peers in overlay networks. */
    "GET /nodes/{id}/paths": { answer: { Paths: NodePath[] } };
  }
}
