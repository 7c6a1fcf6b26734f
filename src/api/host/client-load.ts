// Bounds what a client with a credential can hold open. Bodies are read before their route is checked, so a viewer
// could otherwise fill a manager's memory.

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { acceptedClients, bodyBytes, onClosed } from "./request.ts";

/**
 * Clients wait for each response before they send the next request. One more request ends the connection.
 * @limit Access: in-flight requests on one connection with a credential
 */
const pipelinedMax = 4;
/** @limit Access: bytes in the in-flight requests of one credential at one manager */
const credentialBytesMax = 64 * 1024 * 1024;
/** A body that is read as a stream waits in its socket. */
const streamedBytes = 128 * 1024;

export class ClientLoad {
  readonly #requests = new WeakMap<Duplex, number>();
  /** By the credential's id. */
  readonly #bytes = new Map<string, number>();

  /** Counts the request until its response ends. Only the requests of an accepted client count. */
  enter(
    message: IncomingMessage,
    response: ServerResponse,
    isStreamed: () => boolean,
  ): "counted" | "pipelined" | { readonly refusal: string } {
    const { socket } = message;
    const caller = acceptedClients.get(socket)?.caller;
    if (caller === undefined) return "counted";
    const id = (caller.kind === "remote" && caller.credentialId) || "";
    const bytes = bodyBytes(message) > streamedBytes && isStreamed() ? streamedBytes : bodyBytes(message);
    if ((this.#requests.get(socket) ?? 0) >= pipelinedMax) return "pipelined";
    if ((this.#bytes.get(id) ?? 0) + bytes > credentialBytesMax)
      return {
        refusal: `this credential has reached its limit of ${credentialBytesMax} bytes of in-flight requests: wait for one to finish`,
      };
    const add = (sign: 1 | -1): void => {
      this.#requests.set(socket, (this.#requests.get(socket) ?? 0) + sign);
      const total = (this.#bytes.get(id) ?? 0) + sign * bytes;
      if (total === 0) this.#bytes.delete(id);
      else this.#bytes.set(id, total);
    };
    add(1);
    onClosed(message, response, () => add(-1));
    return "counted";
  }
}
