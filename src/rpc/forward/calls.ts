// The part of a manager that answers forwarded requests.

import { SwarmError } from "../../base/index.ts";
import type { ForwardAnswer, ForwardRequest, NotLeadingAnswer } from "./message.ts";
import type { Relayed } from "./relay.ts";

/** Answers one request. It is never forwarded again: `notLeading` tells the caller to ask another manager. */
export type ForwardHandler = (
  request: ForwardRequest,
  /** Aborts when the caller stops waiting for the response. */
  signal: AbortSignal,
) => Promise<ForwardAnswer | NotLeadingAnswer>;

/** Answers the request of a task on another node. The signal aborts when the call has ended. */
export type RelayHandler = (relayed: Relayed, signal: AbortSignal) => Promise<ForwardAnswer>;

export interface ForwardCalls {
  readonly handle: ForwardHandler;
  readonly relay?: RelayHandler | undefined;
  /** host:port of the leader as this manager knows it, "" for none. */
  leaderAddr(): string;
  /**
   * Whether the node is a worker, as far as this manager knows. A demoted node's certificate still says manager until
   * it expires.
   */
  isWorker(nodeId: string): boolean;
}

/** Throws PermissionDenied for a node that is no longer a manager. */
export function requireManager(nodeId: string, calls: ForwardCalls): void {
  if (!calls.isWorker(nodeId)) return;
  throw new SwarmError("PermissionDenied", `Permission denied: node ${nodeId} is no longer a manager`);
}
