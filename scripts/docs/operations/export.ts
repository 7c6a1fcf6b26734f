import "../operations.ts";

declare module "../operations.ts" {
  interface Operations {
    /**
     * Downloads a stack's description, data and images, each ended by an empty frame. The response is a progress
     * stream.
     */
    "POST /stacks/{id}/export": { answer: Uint8Array };
    /** The same with the stack's secrets. The response is a progress stream. */
    "POST /stacks/{id}/export-secrets": { answer: Uint8Array };
  }
}
