import "../operations.js";

declare module "../operations.js" {
  interface Operations {
    /** Says whether this node manages a drill. A daemon without this route ignores the `drill` of a restore. */
    "GET /drill": { answer: { Active: boolean } };
    /** Ends a drill. Schedules, webhooks and certificate orders become active. */
    "DELETE /drill": { answer: Record<string, never> };
  }
}
