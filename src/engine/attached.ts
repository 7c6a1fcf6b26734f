// The types for a standalone container that is attached to overlay networks. A driver option on each such endpoint
// identifies the attachment, so Skep stores nothing itself.

import type { PublishedPorts } from "./published.ts";

/** The driver option that marks an endpoint. Its value is `NETWORK ID/KEY`. */
export const attachmentOption = "skep.attachment";

export interface AttachedContainer {
  readonly id: string;
  readonly name: string;
  readonly hostname: string;
  readonly isRunning: boolean;
  readonly labels?: Readonly<Record<string, unknown>>;
  /** The name servers with which the container was created. */
  readonly nameservers: readonly string[];
  /** The path of the container's resolv.conf on the host; undefined: the user mounted another file there. */
  readonly resolvConf: string | undefined;
  /** The path of the container's network namespace, while it runs. */
  readonly namespace: string;
  /** The number of all its networks. */
  readonly networkCount: number;
  /** Only the marked endpoints. */
  readonly endpoints: readonly AttachedEndpoint[];
  /** Absent: the container publishes no port. */
  readonly published?: PublishedPorts | undefined;
}

export interface AttachedEndpoint {
  readonly networkId: string;
  /** Identifies the attachment within its node. */
  readonly key: string;
  readonly ip: string;
  /** The address that the engine gave the device. */
  readonly mac: string;
  readonly aliases: readonly string[];
  /** The engine's id of the network; "": the engine finds it by name at the first start. */
  readonly bridge: string;
  /** The settings with which the container was connected, in the engine's JSON. */
  readonly config: object;
}
