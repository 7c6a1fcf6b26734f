import type { ErasurePlan, ErasureStatus } from "../../../src/docker/index.ts";
import "../operations.ts";

declare module "../operations.ts" {
  interface Operations {
    /** Lists what an erasure would delete and spare. */
    "GET /stacks/{id}/erasure-plan": { answer: ErasurePlan };
    /** Starts the erasure of a stack, or retries it. */
    "POST /stacks/{id}/erasure": { answer: Record<string, never> };
    /** Reports what an erasure still waits for. */
    "GET /stacks/{id}/erasure": { answer: ErasureStatus };
  }
}
