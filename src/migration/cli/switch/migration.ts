// The context that one run of `move start` or `move back` shares between its groups of services.

import { mapAtMost } from "../../../base/index.ts";
import { type Client, filtersParam, segment } from "../../../cli/client.ts";
import { CliError } from "../../../cli/errors.ts";
import type { Io } from "../../../cli/io.ts";
import type { Node, NodeAvailability, Service, Task } from "../../../docker/index.ts";
import type { MigrationHost, MigrationHosts } from "../hosts.ts";
import type { JournalWriter, SwarmRecord } from "../journal.ts";
import { pollUntil } from "../poll.ts";
import { isUnplaced, returningLabel, scaledSpec } from "./docker-specs.ts";
import { overwriteService, retryIfStale } from "./docker-writes.ts";
import { isWanted } from "./steps.ts";

/** The calls of one step that run at the same time. */
export const callsAtOnce = 8;
const withdrawMaxMs = 30_000;

type Wanted = (dockerId: string, original: NodeAvailability, current: NodeAvailability) => NodeAvailability;

export class Migration {
  readonly hosts: MigrationHosts;
  /** A manager of Skep's swarm. */
  readonly skep: Client;
  readonly journal: JournalWriter;
  readonly io: Io;
  #swarm: SwarmRecord;
  #activeNodesUsers = 0;
  #lastTurn: Promise<unknown> = Promise.resolve();

  constructor(swarm: SwarmRecord, parts: Pick<Migration, "hosts" | "skep" | "journal" | "io">) {
    this.#swarm = swarm;
    this.hosts = parts.hosts;
    this.skep = parts.skep;
    this.journal = parts.journal;
    this.io = parts.io;
  }

  get swarm(): SwarmRecord {
    return this.#swarm;
  }

  /** Whether this command waits for Docker to place tasks, so that it must not pause the nodes. */
  get needsActiveNodes(): boolean {
    return this.#activeNodesUsers > 0;
  }

  async needingActiveNodes<T>(work: () => Promise<T>): Promise<T> {
    this.#activeNodesUsers++;
    try {
      return await work();
    } finally {
      this.#activeNodesUsers--;
    }
  }

  async hostOf(dockerId: string): Promise<MigrationHost> {
    const node = this.#swarm.nodes.find((each) => each.dockerId === dockerId);
    if (node === undefined) throw new CliError(`Docker's node ${dockerId} is not part of the migration`);
    return this.hosts.of({ ...node, id: dockerId });
  }

  /** Runs `work` after all earlier calls. While one service has paused Docker's nodes, no other may get tasks. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#lastTurn.then(work);
    this.#lastTurn = turn.catch(() => undefined);
    return turn;
  }

  /** Sets the availability of Docker's nodes. The journal first gets what the user had set. */
  async changeNodes(wanted: Wanted): Promise<void> {
    if (!this.#swarm.hasChangedNodes) {
      const current = new Map((await this.#dockerNodes()).map(({ ID, Spec }) => [ID, Spec.Availability]));
      const nodes = this.#swarm.nodes.map((node) => ({
        ...node,
        availability: current.get(node.dockerId) ?? node.availability,
      }));
      await this.#record({ ...this.#swarm, nodes, hasChangedNodes: true });
    }
    await this.#setNodes(wanted);
  }

  async hasActiveNode(): Promise<boolean> {
    const known = new Set(this.#swarm.nodes.map(({ dockerId }) => dockerId));
    return (await this.#dockerNodes()).some(({ ID, Spec }) => known.has(ID) && Spec.Availability === "active");
  }

  /** Gives Docker's nodes back the availability that the user had set. */
  async restoreNodes(): Promise<void> {
    if (!this.#swarm.hasChangedNodes) return;
    await this.#withdrawUnplaced();
    await this.#setNodes((_, original) => original);
    await this.#record({ ...this.#swarm, hasChangedNodes: false });
  }

  /**
   * A rollback adds replicas one at a time, with only the node that has the replica's data active. This removes a
   * replica that is still pending, because it would start on any active node, with an empty volume.
   */
  async #withdrawUnplaced(): Promise<void> {
    const { engine } = this.hosts.first;
    const query = { filters: filtersParam({ label: [returningLabel] }) };
    const services = await engine.get<readonly Service[]>("/services", { query });
    for (const { ID, Spec } of services.filter((service) => isUnplaced(service.Spec))) {
      const waiting = async (): Promise<Task | undefined> => {
        const tasks = await engine.get<Task[]>("/tasks", { query: { filters: filtersParam({ service: [ID] }) } });
        return tasks.find((task) => isWanted(task) && !task.NodeID);
      };
      const slot = (await waiting())?.Slot;
      if (slot === undefined) continue;
      await overwriteService(engine, ID, scaledSpec(Spec, slot - 1));
      if (await pollUntil(waiting, (task) => !task, { io: this.io, timeoutMs: withdrawMaxMs }))
        throw new CliError(`Docker has not scaled ${Spec.Name} down, so the Docker Swarm nodes stay paused`);
    }
  }

  async #record(swarm: SwarmRecord): Promise<void> {
    await this.journal.putSwarm(swarm);
    this.#swarm = swarm;
  }

  #setNodes(wanted: Wanted): Promise<void> {
    const originals = new Map(this.#swarm.nodes.map(({ dockerId, availability }) => [dockerId, availability]));
    return retryIfStale(async () => {
      await mapAtMost(await this.#dockerNodes(), callsAtOnce, async ({ ID, Spec, Version }) => {
        const original = originals.get(ID);
        const Availability = original && wanted(ID, original, Spec.Availability);
        if (Availability === undefined || Availability === Spec.Availability) return;
        const options = { query: { version: Version.Index }, body: { ...Spec, Availability } };
        await this.hosts.first.engine.post(`/nodes/${segment(ID)}/update`, options);
      });
    });
  }

  #dockerNodes(): Promise<readonly Node[]> {
    return this.hosts.first.engine.get("/nodes");
  }
}
