// This node's identity towards others. A renewal replaces the whole value.

import type { NodeRole } from "../../gen/skep/v1/specs.ts";

export interface Credentials {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly role: NodeRole;
  /** PEM: the roots to trust, this node's certificate, and its key (secret). */
  readonly root: string;
  readonly certificate: string;
  readonly key: string;
  /** Where this node reaches the managers whose advertised address does not work for it: advertised → other. */
  readonly alternateAddresses?: ReadonlyMap<string, string>;
}

/** The address at which this node reaches the manager that advertises `addr`. Every connection to a manager uses it. */
export function reachableAt(addr: string, { alternateAddresses }: Pick<Credentials, "alternateAddresses">): string {
  return alternateAddresses?.get(addr) ?? addr;
}

/** A manager to call, with the caller's credentials. */
export interface ManagerTarget {
  /** host:port */
  readonly addr: string;
  /** The credentials at the beginning of the call; a stream keeps them to its end. */
  readonly credentials: Credentials;
}

/**
 * The current credentials. A server replaces its own when notified; a client takes the current ones for each new
 * channel.
 */
export interface CredentialSource {
  readonly current: Credentials;
  /** Calls `fn` after each change; returns a function that stops this. */
  onChange(fn: (credentials: Credentials) => void): () => void;
}
