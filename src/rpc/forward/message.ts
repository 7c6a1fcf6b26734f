// A request to the leader and its response, independent of gRPC: the types for both ends, and their bounds.

export type { ForwardAnswer, ForwardBody, ForwardRequest } from "../../model/index.ts";

/** The response of a manager that does not lead. */
export interface NotLeadingAnswer {
  readonly notLeading: true;
}

/** The maximum number of bytes of a body in one message. */
export const chunkBytesMax = 256 * 1024;
/** The longest body of a request, the same as in the API. */
export const forwardedBytesMax = 4 * 1024 * 1024;
/** A response up to this size is received completely before it is passed on. A longer one is passed on as it comes. */
export const bufferedAnswerBytesMax = 1024 * 1024;
