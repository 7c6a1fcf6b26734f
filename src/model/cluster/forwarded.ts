// A request of the cluster's API and its response, as the API and the connection to the leader both know them.

export interface ForwardRequest {
  /** The request's id. All tries of one write share it, so that it happens once. For a read it does not matter. */
  readonly id: string;
  readonly method: string;
  /** The path as the client sent it: with its version, without the query. */
  readonly path: string;
  /** The query without the question mark. */
  readonly query: string;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Uint8Array;
  /**
   * Set if the request has an effect and a streamed response. It keeps the request off the shared line, which drops a
   * streamed response and has the request repeated.
   */
  readonly needsOwnStream?: true;
}

export interface ForwardAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: ForwardBody;
}

export type ForwardBody =
  | { readonly kind: "bytes"; readonly bytes: Uint8Array }
  /** The pieces are made while they are sent, for example a list of many rows. */
  | { readonly kind: "pieces"; readonly pieces: Iterable<Uint8Array> }
  /** The parts are sent as they come, for example events. The headers are sent at once. */
  | { readonly kind: "stream"; readonly stream: AsyncIterable<Uint8Array> };
