import type { RemovedService, SiteLog } from "../../../src/docker/index.ts";
import "../operations.ts";

declare module "../operations.ts" {
  interface Operations {
    /** Turns on maintenance mode: all clients of the site get the maintenance page. */
    "POST /sites/{id}/maintenance": { answer: { Name: string } };
    /** Turns off maintenance mode. */
    "DELETE /sites/{id}/maintenance": { answer: { Name: string } };
    /**
     * Returns the latest access log entries from all nodes. `tail` defaults to 100, and `cursor` continues from an
     * earlier response. `since` and `until` are seconds since 1970. An entry passes if it has any `status`, such as
     * `404` or `5xx`, or is `slow`. With a filter, the retained requests are searched too.
     */
    "GET /sites/logs": {
      query: {
        site?: string;
        service?: string;
        tail?: number;
        cursor?: string;
        since?: string;
        until?: string;
        status?: string[];
        slow?: boolean;
      };
      answer: SiteLog;
    };
    /** Lists the removed services whose logs the caller may read, oldest first. Read those with `since` or `failed`. */
    "GET /services/removed": { answer: RemovedService[] };
  }
}
