import type { SiteLog } from "../../../src/docker/index.js";
import "../operations.js";

declare module "../operations.js" {
  interface Operations {
    /** Turns on maintenance mode: all clients of the site get the maintenance page. */
    "POST /sites/{id}/maintenance": { answer: { Name: string } };
    /** Turns off maintenance mode. */
    "DELETE /sites/{id}/maintenance": { answer: { Name: string } };
    /**
     * Returns the latest access log entries from all nodes. `tail` defaults to 100, and `cursor` continues from an
     * earlier response.
     */
    "GET /sites/logs": { query: { site?: string; tail?: number; cursor?: string }; answer: SiteLog };
  }
}
