import type * as api from "../../../src/docker/index.js";
import "../operations.js";

declare module "../operations.js" {
  interface Operations {
    /** Counts the nodes that have each path of a project, so that a deploy knows which files to send. */
    "POST /folders/locate": { body: api.PathsRequest; answer: api.PathPresence[] };
  }
}
