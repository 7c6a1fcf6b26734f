// Lists the ports of services that clients from outside could reach on this node.

import { type PortConfig, PublishMode } from "../../../gen/skep/v1/specs.ts";
import { isLoopbackOnly } from "../../../model/index.ts";
import { protocolNames } from "../../container/ports.ts";
import type { KnownNetwork } from "../rows.ts";
import type { PublishedPort } from "./kept-ports.ts";

export interface TaskPorts {
  readonly serviceId: string;
  readonly ports: readonly PortConfig[];
}

export function publishedPorts(
  networks: Iterable<KnownNetwork>,
  tasks: readonly TaskPorts[],
): readonly PublishedPort[] {
  const ofMesh = [...networks]
    .flatMap((network) => (network.head.ingress ? [...network.services()] : []))
    .flatMap(({ id, ports }) => ports.map((port) => ({ ...port, serviceId: id, isHostPort: false })));
  const ofTasks = tasks.flatMap(({ serviceId, ports }) =>
    ports
      .filter(({ publishMode }) => publishMode === PublishMode.HOST)
      .map((port) => ({ ...port, published: port.publishedPort, serviceId, isHostPort: true })),
  );
  return [...ofMesh, ...ofTasks]
    .filter((port) => port.published > 0 && !isLoopbackOnly(port.hostIp))
    .map(({ protocol, published, serviceId, isHostPort }) => ({
      protocol: protocolNames[protocol],
      number: published,
      serviceId,
      isHostPort,
    }));
}
