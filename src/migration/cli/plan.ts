// The plan of a migration: what a Docker swarm has, and what Skep makes of it. It is plain JSON, and holds no secret's value.
// All ids are Docker's. `translate.ts` replaces them with Skep's, once the objects exist there.
import type {
  NetworkCreateRequest,
  NodeAvailability,
  NodeRole,
  Payload,
  PortConfig,
  ServiceSpec,
  SwarmSpec,
} from "../../docker/index.ts";

export interface MigrationPlan {
  readonly swarmId: string;
  readonly cluster: PlannedCluster;
  /** The leader comes first, then the other managers. */
  readonly nodes: readonly PlannedNode[];
  readonly networks: readonly PlannedNetwork[];
  readonly secrets: readonly Payload[];
  readonly configs: readonly Payload[];
  readonly services: readonly PlannedService[];
  /** Each service is in exactly one group. Groups without an interruption come first. */
  readonly groups: readonly Group[];
  readonly findings: readonly MigrationIssue[];
}

/** The fields of `POST /swarm/init`, besides the addresses. */
export interface PlannedCluster {
  readonly Spec: SwarmSpec;
  /** It overlaps no subnet of Docker and no route of a host. */
  readonly DefaultAddrPool: readonly string[];
  readonly SubnetSize: number;
  readonly DataPathPort: number;
}

export interface PlannedNode {
  readonly id: string;
  readonly hostname: string;
  /** The IP address by which the other nodes know this node. */
  readonly address: string;
  readonly role: NodeRole;
  readonly availability: NodeAvailability;
  readonly labels: Readonly<Record<string, string>>;
  readonly isReady: boolean;
}

export interface PlannedNetwork {
  readonly id: string;
  readonly name: string;
  /** The body of Skep's `POST /networks/create`. Absent: every swarm has this network, such as `host` or `ingress`. */
  readonly request?: NetworkCreateRequest;
  /** The subnets that the user chose. A host cannot have them twice. */
  readonly fixedSubnets: readonly string[];
}

export interface PlannedService {
  readonly id: string;
  readonly name: string;
  /** As Docker shows it. */
  readonly spec: ServiceSpec;
  /** Why the service must never run on both sides. Absent: it may run in both swarms. */
  readonly single?: SingleReason;
  readonly homes: readonly Home[];
  /** The published ports of `Service.Endpoint`, with the numbers that Docker assigned. */
  readonly ports: readonly PortConfig[];
  /** Set for jobs, and for services whose tasks have all completed. A finished job must not run again. */
  readonly job?: "finished" | "running";
}

export type SingleReason = "volume" | "bind mount" | "host port" | "one replica" | "job" | "chosen";

/** The node of a slot's newest task. Global services have no slots, and no homes. */
export interface Home {
  readonly slot: number;
  readonly nodeId: string;
}

/** Services that share networks or volumes, and so migrate together. */
export interface Group {
  /** The name of its largest stack, or of its first service. No two groups have the same name. */
  readonly name: string;
  readonly serviceIds: readonly string[];
  readonly networkIds: readonly string[];
  /** A network has a fixed subnet. All services must stop in Docker before Skep prepares any container. */
  readonly stopsFirst: boolean;
  /** Standalone containers on its attachable networks. */
  readonly containers: readonly PlainContainer[];
}

export interface PlainContainer {
  readonly id: string;
  readonly name: string;
  readonly nodeId: string;
  readonly networkId: string;
  readonly aliases: readonly string[];
}

export interface MigrationIssue {
  readonly level: "blocks" | "warns" | "differs";
  /** One line. It may hold any text of the old swarm, so print it only with `findingLines`. */
  readonly text: string;
  /** Absent: it concerns the whole swarm. */
  readonly group?: string;
}

/** Skep's id for each of Docker's ids: of nodes, networks, secrets and configs. */
export type SkepIds = ReadonlyMap<string, string>;

/** The ports between Skep's nodes. Docker keeps 2377 and 4789. */
export const migrationPorts = { manager: 2378, dataPath: 4791, encrypted: 4792 } as const;
