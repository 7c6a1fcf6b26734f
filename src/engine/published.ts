// The ports that the engine publishes for a container.

export interface PublishedPorts {
  readonly pid: number;
  /** The bindings of a running container, otherwise the bindings that it asks for. */
  readonly bindings: readonly PortBinding[];
  /** In all its networks, in the order of their names. `gateway` is empty until the container runs. */
  readonly addresses: readonly { readonly ip: string; readonly gateway: string }[];
}

export interface PortBinding {
  readonly protocol: "tcp" | "udp" | "sctp";
  readonly targetPort: number;
  /** 0: the engine chooses it at the start. */
  readonly publishedPort: number;
  /** As the engine has it: empty, or an address of either family. */
  readonly hostIp: string;
}
