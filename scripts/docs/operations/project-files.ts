import type * as api from "../../../src/docker/index.js";
import "../operations.js";

declare module "../operations.js" {
  interface Operations {
    /** Counts the nodes that have each path of a project, so that a deploy knows which files to send. */
    "POST /folders/locate": { body: api.PathsRequest; answer: api.PathPresence[] };
    /** Downloads, in gzip, the project files that a stack has sent, so that a deploy can keep the untracked ones. */
    "GET /images/files": {
      query: {
        stack: string;
        /** The ID of the image with the files. */
        name: string;
        /** `layer` is a tar archive, and `config` is JSON that lists the untracked files. */
        part: "config" | "layer";
        /** One of the layers that the config lists. Required for a large mount, whose layers are not tar archives. */
        digest?: string;
      };
      answer: Uint8Array;
    };
  }
}
