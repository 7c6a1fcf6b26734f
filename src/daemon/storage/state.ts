// The record that a node keeps between starts, and the lock that keeps a second daemon out of the same directory.

import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Level } from "level";
import { LevelWriter, makeDirectories } from "../../base/host/index.ts";
import { SwarmError } from "../../base/index.ts";
import type { KnownManager } from "../../manager/members/index.ts";

/** This node's membership in a swarm; absent when it is in none. */
export interface SwarmMembership {
  readonly format: 1;
  readonly clusterId: string;
  readonly nodeId: string;
  /** A manager's id in the Raft cluster. It is new each time the node becomes a manager. */
  readonly raftId?: number;
  /** Whether its log is still empty: the leader of the swarm that it joins will fill it. */
  readonly isJoining?: boolean;
  /** Whether it must continue as the only manager, and has not led since. */
  readonly isForcing?: boolean;
  /**
   * The other members of the Raft cluster, from the response to its join. They count until its log names the members.
   */
  readonly peers?: readonly KnownManager[];
  /** The host:port on which the node listens. */
  readonly listenAddr: string;
  /** The host:port at which other nodes reach it. */
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  /** In a swarm of one: the network device whose address the node advertises, also after that address changes. */
  readonly followedDevice?: string | undefined;
  /** The boot in which the member last started. */
  readonly bootId?: string;
  /** The boot in which a leader last accepted it. */
  readonly sessionBootId?: string | undefined;
  /** Set once another host was found running as this node. The data here is stale from then on, so the mark stays. */
  readonly duplicateError?: string | undefined;
  /** The managers known at the last session, the most recent first. */
  readonly managers: readonly string[];
  /** The managers known at the last session, with all their addresses. */
  readonly managerAddresses?: readonly ManagerAddresses[];
  /** An address that gave a session, and that the leader does not list, such as that of the join. */
  readonly unlistedAddr?: string | undefined;
}

/** Each address has its port. */
export interface ManagerAddresses {
  readonly nodeId: string;
  readonly addr: string;
  /** As the leader lists them. */
  readonly otherAddrs: readonly string[];
  /** The addresses besides `addr` at which this node has reached the manager, the latest first. */
  readonly worked: readonly string[];
  /** Whether the node now dials the first of `worked` in place of `addr`. */
  readonly isDetoured: boolean;
}

/** The directory of one daemon. It is locked while open, unless a full disk keeps its database from reopening. */
export interface State {
  readonly dataDir: string;
  membership(): Promise<SwarmMembership | undefined>;
  setMembership(membership: SwarmMembership): Promise<void>;
  /** Removes the log, its key and the stored images, because the node is no longer a manager. */
  removeManager(): Promise<void>;
  /** Removes the Raft log and its key before the manager rejoins. Stored images stay, as it may have the only copy. */
  removeLog(): Promise<void>;
  /** Forgets the swarm: certificates, log and tasks. If a crash cuts this short, the next start finishes it. */
  clear(): Promise<void>;
  close(): Promise<void>;
}

/** The parts of the data directory that belong to the membership. */
export const directories = {
  certificates: "certificates",
  raft: "raft",
  /** A file with the key that encrypts the log and the snapshots. */
  raftKey: "raft.key",
  /** A crash may leave this file behind while the key is written. */
  raftKeyTemp: "raft.key.tmp",
  /** The layers of the stored images. */
  images: "images",
  /** The last 30 days of usage. */
  usage: "usage",
  worker: "worker",
  /** The resolv.conf files that tasks have mounted. */
  resolv: "resolv",
  /** The copies of the files that deploys have sent. Tasks have mounted them. */
  sentFiles: "sent-files",
  failedLogs: "failed-logs",
  retainedLogs: "retained-logs",
  transfers: "transfers",
  restic: "restic",
  /** The restic processes that may hold a lock. */
  resticCalls: "restic-calls",
  /** The processes of running dumps. */
  dumps: "dumps",
  /** The node's WireGuard key, and what it knows of its peers. */
  wireguard: "wireguard",
  /** What stays open in the node's firewall, because it was open before an upgrade. */
  firewall: "firewall",
} as const;

/** The parts that a worker keeps. A demotion removes every other part, also a part that is added later. */
const workerDirectories: readonly string[] = [
  directories.certificates,
  directories.worker,
  directories.resolv,
  directories.sentFiles,
  directories.failedLogs,
  directories.retainedLogs,
  directories.transfers,
  directories.restic,
  directories.resticCalls,
  directories.dumps,
  directories.wireguard,
  directories.firewall,
];
const managerDirectories = Object.values(directories).filter((name) => !workerDirectories.includes(name));

const membershipKey = "membership";
const format = 1;

/**
 * Opens and locks a data directory (created with mode 0700). Fails with FailedPrecondition and names the process when
 * another daemon uses it.
 */
export async function openState(dataDir: string, pid: number): Promise<State> {
  await makeDirectories(dataDir, 0o700);
  const db = new Level<string, string>(join(dataDir, "node"));
  const lockOwnerFile = join(dataDir, "daemon.holder");
  try {
    await db.open();
  } catch (error) {
    throw await lockError(dataDir, lockOwnerFile, error);
  }
  try {
    await writeFile(lockOwnerFile, `${pid}\n`, { mode: 0o600 });
    return await createState(dataDir, db, lockOwnerFile);
  } catch (error) {
    await db.close();
    throw error;
  }
}

async function createState(dataDir: string, db: Level<string, string>, lockOwnerFile: string): Promise<State> {
  const writer = new LevelWriter(db);
  const sync: object = { sync: true };
  // On a full disk, the database may stay closed after a failed write.
  let stored: string | undefined = await db.get(membershipKey);
  let clearing: Promise<void> = Promise.resolve();
  const clear = async (): Promise<void> => {
    await writer.write(() => db.del(membershipKey, sync));
    stored = undefined;
    await removeRemnants(dataDir);
  };
  const state: State = {
    dataDir,
    membership: async () => parseMembership(stored),
    async setMembership(membership) {
      const text = JSON.stringify(membership);
      await writer.write(() => db.put(membershipKey, text, sync));
      stored = text;
    },
    removeManager: () => remove(dataDir, managerDirectories),
    removeLog: () => remove(dataDir, [directories.raft, directories.raftKey, directories.raftKeyTemp]),
    clear() {
      // One after the other, because a failed join and a leave may both call this.
      clearing = clearing.then(clear, clear);
      return clearing;
    },
    async close() {
      await rm(lockOwnerFile, { force: true });
      await writer.close();
    },
  };
  if ((await state.membership()) === undefined) await removeRemnants(dataDir);
  return state;
}

/** Removes the remains of an init, join or leave that was cut off. */
function removeRemnants(dataDir: string): Promise<void> {
  return remove(dataDir, Object.values(directories));
}

async function remove(dataDir: string, paths: readonly string[]): Promise<void> {
  for (const path of paths) await rm(join(dataDir, path), { recursive: true, force: true });
}

function parseMembership(text: string | undefined): SwarmMembership | undefined {
  if (text === undefined) return undefined;
  const membership = JSON.parse(text) as { format: number };
  if (membership.format > format) {
    throw new SwarmError(
      "FailedPrecondition",
      `the node's state has format ${membership.format}, this Skep reads up to ${format}: run a newer Skep on this node`,
    );
  }
  return membership as SwarmMembership;
}

async function lockError(dataDir: string, lockOwnerFile: string, error: unknown): Promise<SwarmError> {
  const cause = error instanceof Error ? error.cause : undefined;
  const locked = (cause as { code?: string } | undefined)?.code === "LEVEL_LOCKED";
  if (!locked) {
    const why = cause instanceof Error ? cause.message : String(error);
    return new SwarmError("Unknown", `cannot open the node's state in ${dataDir}: ${why}`, { cause: error });
  }
  const lockOwner = await readFile(lockOwnerFile, "utf8").catch(() => "");
  const ownerText = lockOwner.trim() === "" ? "another daemon" : `the daemon with process id ${lockOwner.trim()}`;
  return new SwarmError(
    "FailedPrecondition",
    `${dataDir} is in use by ${ownerText}: stop it first, or use another --data-dir`,
  );
}
