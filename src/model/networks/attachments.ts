// Rules for standalone containers in overlay networks, which nodes and managers share. An *attachment* is the address
// of one such container in one network. On each node, an overlay network is a *bridge* network of the engine.

import { SwarmError } from "../../base/index.ts";

/**
 * The maximum number of attachments of one node. A bridge of the kernel has 1,023 ports.
 * @limit Networks: addresses of standalone containers per node
 */
export const attachmentsMax = 1_000;
/**
 * The maximum number of characters of all names of one attachment. A node reports all its attachments in one message.
 */
export const attachmentNamesLengthMax = 2_048;

/** The id of an attachment's row. A node chooses only the key, so it cannot name a row of another owner. */
export function attachmentId(nodeId: string, key: string): string {
  return `${nodeId}/${key}`;
}

/** Docker's refusal for a network that is only for services. */
export function notAttachable(name: string): SwarmError {
  return new SwarmError(
    "PermissionDenied",
    `Could not attach to network ${name}: rpc error: code = PermissionDenied desc = network ${name} not manually attachable`,
  );
}

/** The interface that the worker provides to its node's API. */
export interface NetworkAttacher {
  /** The id of the overlay network by the engine's id of its bridge. It includes recently removed bridges. */
  readonly bridges: ReadonlyMap<string, string>;
  /** Resolves when this node has the network and the address. NotFound: the swarm has no such network. */
  reserve(asked: AddressRequest, signal: AbortSignal): Promise<Reservation>;
  /**
   * Connects a stopped container to the bridges that replaced those of its networks. Other containers cost nothing.
   * True: the container is in an overlay network and publishes ports, so it needs a `refresh` after its start.
   */
  prepareStart(idOrName: string, signal: AbortSignal): Promise<boolean>;
  /** Reads a container's networks from the engine again, and notifies the leader. */
  refresh(idOrName: string, signal: AbortSignal): Promise<void>;
}

export interface AddressRequest {
  /** A name, an id or an id prefix. */
  readonly network: string;
  /** "": any address. */
  readonly ip: string;
  readonly ip6: string;
}

/** The label of a standalone container that says who chose its further name servers: "user" or "host". */
export const dnsSourceLabel = "skep.dns-source";

export interface Reservation {
  readonly networkId: string;
  readonly ip: string;
  readonly ip6: string | undefined;
  readonly mac: string;
  /** The driver options that the endpoint needs. */
  readonly options: Readonly<Record<string, string>>;
  /** The user's settings, changed so that the container finds the names of its networks. */
  dns(asked: DnsSettings): DnsSettings;
  /** Releases the address, unless `refresh` has found a container that uses it. */
  release(): void;
}

export interface DnsSettings {
  readonly nameservers: readonly string[];
  readonly search: readonly string[];
  readonly options: readonly string[];
}
