// A request to the leader and its answer, independent of gRPC: the types for both ends, and their bounds.

/** A request with its body. It has the same fields as the API's request. */
export interface ForwardRequest {
  /** The id of the request; all tries of one write share it. */
  readonly id: string;
  readonly method: string;
  readonly path: string;
  readonly query: string;
  /** Lower-case names. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Uint8Array;
  /** Keeps the request off the shared line, which drops a streamed answer and has the request repeated. */
  readonly needsOwnStream?: true;
}

/** It has the same fields as the API's answer. */
export interface ForwardAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: ForwardBody;
}

export type ForwardBody =
  | { readonly kind: "bytes"; readonly bytes: Uint8Array }
  /** The pieces are made while they are sent. */
  | { readonly kind: "pieces"; readonly pieces: Iterable<Uint8Array> }
  /** The parts are sent as they come, and the headers at once. */
  | { readonly kind: "stream"; readonly stream: AsyncIterable<Uint8Array> };

/** The answer of a manager that does not lead. */
export interface NotLeadingAnswer {
  readonly notLeading: true;
}

/** The maximum number of bytes of a body in one message. */
export const chunkBytesMax = 256 * 1024;
/** The longest body of a request, the same as in the API. */
export const forwardedBytesMax = 4 * 1024 * 1024;
/** An answer up to this size is received completely before it is passed on. A longer one is passed on as it comes. */
export const gatheredBytesMax = 1024 * 1024;
