// The journal of a migration. It lives in Skep's store, and each record is written before Docker is changed.

import { mapAtMost } from "../../base/index.ts";
import type { Client } from "../../cli/client.ts";
import { CliError } from "../../cli/errors.ts";
import type { NodeAvailability, ServiceSpec } from "../../docker/index.ts";
import { type JournalEntry } from "../docker/index.ts";
import type { Group, PlannedService } from "./plan.ts";

export interface Journal {
  readonly swarm: SwarmRecord;
  readonly groups: readonly GroupRecord[];
}

export interface SwarmRecord {
  /** The id of Docker's swarm. */
  readonly dockerId: string;
  readonly nodes: readonly NodeRecord[];
  /** The migration has paused or drained nodes in Docker. */
  readonly hasChangedNodes?: boolean;
}

export interface NodeRecord {
  readonly dockerId: string;
  readonly skepId: string;
  readonly hostname: string;
  readonly address: string;
  /** The availability in Docker before the migration changed it. */
  readonly availability: NodeAvailability;
}

/**
 * A *group* is a set of services that migrate together. `docker`: it runs in Docker, and is at most prepared in Skep.
 * `skep`: it runs in Skep, and is scaled to zero in Docker. `moving` and `returning`: it is on its way to Skep, or
 * back.
 */
export type GroupState = "docker" | "moving" | "skep" | "returning";

export interface GroupRecord extends Group {
  readonly state: GroupState;
  /** Empty until the group migrates for the first time. */
  readonly services: readonly ServiceRecord[];
}

export interface ServiceRecord extends PlannedService {
  /** The number of tasks that ran in Docker before the migration. */
  readonly running: number;
  /** The spec that Skep showed when the group had migrated. */
  readonly skepSpec?: ServiceSpec;
}

const path = "/skep/v1/move/journal";
const writesAtOnce = 8;

/** Undefined: no migration has got as far as a cluster. */
export async function readJournal(skep: Client): Promise<Journal | undefined> {
  const entries = new Map((await skep.get<JournalEntry[]>(path)).map(({ Key, Value }) => [Key, Value]));
  const swarm = entries.get("swarm") as SwarmRecord | undefined;
  const groups = [...entries]
    .flatMap(([key, value]) => (key.startsWith("group.") ? [value as Omit<GroupRecord, "services">] : []))
    .map((group) => ({
      ...group,
      services: group.serviceIds.flatMap((id) => (entries.get(`service.${id}`) as ServiceRecord | undefined) ?? []),
    }));
  return swarm && { swarm, groups: groups.sort((a, b) => (a.name < b.name ? -1 : 1)) };
}

/** Writes the journal for one command. A later command takes over, so a killed command never blocks the next one. */
export class JournalWriter {
  readonly #skep: Client;
  readonly #version: number;

  private constructor(skep: Client, version: number) {
    this.#skep = skep;
    this.#version = version;
  }

  static async takeOver(skep: Client, command: string): Promise<JournalWriter> {
    const { Version } = await skep.post<{ Version: number }>(`${path}/command`, { body: { command } });
    return new JournalWriter(skep, Version);
  }

  /** @throws TakenOver if a later command has written the entry `command` */
  async check(): Promise<void> {
    const [entry] = await this.#skep.get<JournalEntry[]>(path, { query: { key: "command" } });
    if (entry?.Version !== this.#version)
      throw new TakenOver("another 'skep move' command has taken over the migration");
  }

  async putSwarm(swarm: SwarmRecord): Promise<void> {
    await this.#skep.post(`${path}/swarm`, { body: swarm });
  }

  async putServices(services: readonly ServiceRecord[]): Promise<void> {
    await mapAtMost(services, writesAtOnce, (body) => this.#skep.post(`${path}/service.${body.id}`, { body }));
  }

  /** Stores a group. The services have entries of their own, because the size of an entry is bounded. */
  async putGroup(group: GroupRecord): Promise<void> {
    const { services: _, ...body } = group;
    await this.#skep.post(`${path}/${keyOf(body)}`, { body });
  }

  async deleteGroup(group: Group): Promise<void> {
    await this.#skep.delete(`${path}/${keyOf(group)}`);
  }
}

export class TakenOver extends CliError {}

/** A group's key in the journal. A group's name can be any text. No two groups have the same service or network. */
export function keyOf({ serviceIds, networkIds }: Group): string {
  return `group.${serviceIds[0] ?? networkIds[0]}`;
}
