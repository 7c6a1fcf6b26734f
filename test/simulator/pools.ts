// The pools of a simulated host, with the snapshots of standbys. A member's files stay in its volume's directory.

import { SwarmError, sleep } from "../../src/base/index.ts";
import type { StandbySnapshot } from "../../src/gen/skep/v1/transfer.ts";
import type { PoolMember, Pools } from "../../src/worker/volumes/pools/pools.ts";
import type { Contents } from "../../src/worker/volumes/standby/retention.ts";
import {
  nameForMembers,
  PoolSnapshots,
  type SnapshotIndex,
  type StandbyPools,
  snapshotName,
} from "../../src/worker/volumes/standby/snapshots.ts";
import type { Step } from "../../src/worker/volumes/transfer/files.ts";
import { type Content, isSameContent, noWrites, type VolumeDisk } from "./cluster/data/disk.ts";
import type { SimProgram } from "./program.ts";

/** Each write of a simulated volume counts as this many bytes. */
const writeBytes = 1024 * 1024;

export interface SimSubvolume {
  readonly uuid: string;
  /** By member. */
  readonly files: Readonly<Record<string, Content>>;
}

interface Stream extends SimSubvolume {
  readonly base: string | undefined;
}

/** What a pool has on the disk besides its members. */
export interface SimPool {
  index: SnapshotIndex | undefined;
  /** By name. */
  readonly subvolumes: Map<string, SimSubvolume>;
}

let uuidCount = 0;

/** The state outlives the host's daemons. */
export class SimPools {
  members: PoolMember[] = [];
  readonly pools = new Map<string, SimPool>();
  /** Why the host cannot make a pool. */
  obstacle = "";
  roomBytes = 1e12;
  /** How long a stream takes to be received. */
  receiveMs = 100;
  /** While set, the host cannot apply a difference. */
  refusesDifferences = false;
  readonly received = { full: 0, incremental: 0 };
  readonly disk: VolumeDisk;

  constructor(disk: VolumeDisk) {
    this.disk = disk;
  }

  /** The snapshots that the host lists as received, the oldest first. */
  get copies(): readonly (StandbySnapshot & { readonly files: SimSubvolume["files"] | undefined })[] {
    return [...this.pools.values()].flatMap(({ index, subvolumes }) =>
      (index?.snapshots ?? []).flatMap((each) =>
        each.isReceived ? { ...each, files: subvolumes.get(snapshotName(each))?.files } : [],
      ),
    );
  }

  filesOf(pool: string): SimSubvolume["files"] {
    const ids = this.members.flatMap(({ id, pool: own }) => (own === pool ? id : []));
    return Object.fromEntries(ids.map((id) => [id, this.disk.directoryOf(id)?.content ?? noWrites]));
  }

  seenBy(program: SimProgram): Pools {
    const members = () => this.members;
    const standbys = this.#standbys(program);
    const moves = new Map<string, PoolMember>();
    const find = (id: string) => this.members.find((member) => member.id === id);
    const forget = (id: string) => {
      this.members = this.members.filter((member) => member.id !== id);
    };
    const done = async () => {};
    const refuse = () => Promise.reject(new SwarmError("Unimplemented", "simulated pools have no restore points"));
    return {
      get members() {
        return members();
      },
      former: [],
      standbys,
      expireFormer: done,
      obstacle: async () => this.obstacle,
      obstacleOf: async () => "",
      repair: done,
      status: async (id) => {
        const name = find(id)?.pool;
        return name ? { name, sizeBytes: 0, usedBytes: 0, fault: "", points: [], pointCount: 0 } : undefined;
      },
      contentOf: () => undefined,
      copy: async (member) => !!moves.set(member.id, member),
      switch: async (id, requireIdle) => {
        await requireIdle();
        const member = moves.get(id);
        if (member === undefined) throw new SwarmError("Unavailable", "its daemon has restarted");
        forget(id);
        if (member.pool) this.members.push({ ...member, pool: nameForMembers(standbys, member.pool) });
      },
      stage: refuse,
      stagedSize: () => undefined,
      install: refuse,
      installed: async () => undefined,
      promote: ({ id, pool, snapshot, members }) =>
        program.call(async () => {
          const { files = {} } = this.pools.get(pool)?.subvolumes.get(snapshotName(snapshot)) ?? {};
          for (const { aside, ...member } of members) {
            const [own, other] = [member.id, aside?.id ?? ""].map((name) => this.disk.directoryOf(name));
            if (own && other && find(member.id)) other.content = own.content;
            if (own) own.content = files[member.id] ?? noWrites;
            forget(member.id);
            this.members.push({ ...member, pool, promotion: { id, aside: aside?.id } });
          }
        }),
      discard: done,
      erase: async (id) => forget(id),
      discardAllBut: done,
      whileRemovable: async (id, remove) => {
        const result = await remove();
        if (this.disk.directoryOf(id) === undefined) forget(id);
        return result;
      },
      hasChanged: async () => false,
      takePoint: refuse,
      withPoint: refuse,
      copyTree: refuse,
      sendEntry: refuse,
    };
  }

  #standbys(program: SimProgram): StandbyPools {
    const opened = new Map<string, SimSnapshots>();
    const open = (name: string) => opened.getOrInsertComputed(name, () => new SimSnapshots(name, this, program));
    const all = () => [...this.pools].flatMap(([name, { index }]) => (index ? open(name) : []));
    return {
      get all() {
        return all();
      },
      find: (id) => all().find(({ index }) => index?.id === id),
      of: (name) => (this.members.some(({ pool }) => pool === name) ? open(name) : undefined),
      create: (name, index) =>
        open(name)
          .store(index)
          .then(() => open(name)),
      roomBytes: async () => this.roomBytes,
    };
  }
}

class SimSnapshots extends PoolSnapshots {
  readonly pool: string;
  readonly usedBytes = 0;
  readonly #host: SimPools;
  readonly #program: SimProgram;

  constructor(pool: string, host: SimPools, program: SimProgram) {
    super();
    this.pool = pool;
    this.#host = host;
    this.#program = program;
  }

  get index(): SnapshotIndex | undefined {
    return this.#host.pools.get(this.pool)?.index;
  }

  get #stored(): SimPool {
    return this.#host.pools.getOrInsertComputed(this.pool, () => ({ index: undefined, subvolumes: new Map() }));
  }

  store(index: SnapshotIndex | undefined): Promise<void> {
    return this.#program.call(async () => {
      this.#stored.index = index;
      await this.open();
      if (index === undefined) this.#host.pools.delete(this.pool);
    });
  }

  async isCurrent(snapshot: StandbySnapshot): Promise<boolean> {
    const { files = {} } = this.#find(snapshot) ?? {};
    return Object.entries(this.#host.filesOf(this.pool)).every(
      ([id, now]) => files[id] && isSameContent(files[id], now),
    );
  }

  take(name: string): Promise<string> {
    return this.#program.call(async () => {
      const uuid = String(++uuidCount).padStart(36, "0");
      this.#stored.subvolumes.set(name, { uuid, files: this.#host.filesOf(this.pool) });
      return uuid;
    });
  }

  async send(snapshot: StandbySnapshot, base: StandbySnapshot | undefined, { pipe }: Step): Promise<void> {
    const stream = Buffer.from(JSON.stringify({ ...this.#find(snapshot), base: base?.uuid }));
    await Array.fromAsync(pipe(bytesOf([stream])));
  }

  async receive(snapshot: StandbySnapshot, { pipe, signal }: Step): Promise<void> {
    const host = this.#host;
    const text = Buffer.concat(await Array.fromAsync(pipe(bytesOf([])))).toString();
    if (text === "") throw new SwarmError("Unknown", "empty stream is not considered valid");
    const { base, ...subvolume } = JSON.parse(text) as Stream;
    const hasBase = this.#stored.subvolumes.values().some(({ uuid }) => uuid === base) && !host.refusesDifferences;
    if (base && !hasBase) throw new SwarmError("Unknown", "cannot find parent subvolume");
    // A crash leaves half a subvolume.
    this.#stored.subvolumes.set(snapshotName(snapshot), { uuid: "", files: {} });
    await sleep(this.#program.clock, host.receiveMs, signal);
    if (host.roomBytes === 0) throw new SwarmError("ResourceExhausted", "the disk has too little free space");
    this.#stored.subvolumes.set(snapshotName(snapshot), subvolume);
    host.received[base ? "incremental" : "full"] += 1;
  }

  async isIntact(snapshot: StandbySnapshot): Promise<boolean> {
    return snapshot.members.every(({ id }) => this.#find(snapshot)?.files[id]);
  }

  async measure(snapshot: StandbySnapshot, member: string): Promise<Contents> {
    const { count = 0, lastWriteMs = 0 } = this.#find(snapshot)?.files[member] ?? {};
    return { bytes: count * writeBytes, files: Math.min(1, count), older: 0, lastWriteMs };
  }

  protected async open(): Promise<void> {
    const { subvolumes, index } = this.#host.pools.get(this.pool) ?? {};
    for (const name of subvolumes?.keys() ?? [])
      if (!index?.snapshots.map(snapshotName).includes(name)) subvolumes?.delete(name);
  }

  #find(snapshot: StandbySnapshot): SimSubvolume | undefined {
    return this.#stored.subvolumes.get(snapshotName(snapshot));
  }
}

async function* bytesOf(pieces: readonly Uint8Array[]): AsyncIterable<Uint8Array> {
  yield* pieces;
}
