// The journal of a move. It lives in Skep's store, and each record is written before Docker is changed.
import type { NodeAvailability } from "../../../docker/index.js";
import type { Group, PlannedService } from "./plan.js";

export interface Journal {
  readonly swarm: SwarmRecord;
  readonly groups: readonly GroupRecord[];
}

export interface SwarmRecord {
  /** The id of Docker's swarm. */
  readonly dockerId: string;
  readonly nodes: readonly NodeRecord[];
}

export interface NodeRecord {
  readonly dockerId: string;
  readonly skepId: string;
  readonly hostname: string;
  readonly address: string;
  /** The availability in Docker before the move. */
  readonly availability: NodeAvailability;
}

/** `docker`: the group runs in Docker, and Skep holds it. `skep`: it runs in Skep, and is parked in Docker. */
export type GroupState = "docker" | "moving" | "skep" | "returning";

export interface GroupRecord extends Group {
  readonly state: GroupState;
  readonly services: readonly PlannedService[];
}
