// Restores a backup. It verifies every byte while it fills a separate store. That store becomes the state of a swarm
// with one manager. It writes nothing to disk. The result is a snapshot for the first manager's log.

import { type Clock, invariant, messageOf, millis, SwarmError, silentMetrics } from "../../base/index.ts";
import { BackupHeader } from "../../gen/skep/v1/backup.ts";
import type { Cluster, JoinTokens, Node, NodeCertificate } from "../../gen/skep/v1/objects.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";
import { SnapshotChunk } from "../../gen/skep/v1/store.ts";
import { isOrBecomesManager } from "../../model/index.ts";
import type { Sealer } from "../../raft/index.ts";
import {
  addToJournal,
  beginNotingNodes,
  migrate,
  Store,
  type Transaction,
  type View,
  type Writer,
} from "../../store/index.ts";
import { defaultIngress } from "../control/index.ts";
import { retireRaftIds } from "../members/index.ts";
import { beginDrill } from "./drill.ts";
import { damaged, decodeBackupFile, type Frame, type NewDigest } from "./file.ts";
import { applyRevocations, type Revocations, revocationsSince } from "./revocations.ts";
import { openedParts } from "./seal.ts";
import { removeLostManager, type Survivor } from "./survivor.ts";

/**
 * The restored store continues with versions this far above the backup's. Changes after the backup had versions too,
 * and workers may remember them: none of these numbers may get a second meaning.
 */
const revisionJump = 1_000_000_000;
/** The chunk with the revision holds only two numbers. */
const revisionChunkBytesMax = 64;

export interface ReadBackupModules {
  readonly clock: Clock;
  readonly newDigest: NewDigest;
  /** Opens sealed frames; undefined: nobody gave the unlock key. */
  readonly sealer: Sealer | undefined;
  /** Makes the sealer for a key that the backup encloses. */
  readonly sealerOf?: (key: Uint8Array) => Sealer;
}

export interface ReadBackup {
  readonly header: BackupHeader;
  readonly cluster: Cluster;
  /** The rows as they are in the backup. `restoredSnapshot` changes them. */
  readonly store: Store;
  readonly revocations: Revocations;
}

/** The first manager of the restored swarm. */
export interface RestoredManager extends Survivor {
  readonly raftId: number;
  /** host:port */
  readonly addr: string;
  readonly certificate: NodeCertificate;
  /** New ones, because those in the backup may have been rotated since. */
  readonly joinTokens: JoinTokens | undefined;
  /** For a backup from before overlay networks. */
  readonly ingressId: string;
}

/**
 * Reads the whole backup. If anything in it is wrong, it rejects with a text for the person who typed the command.
 * @param laterStates the backups that show the revocations since, oldest first
 */
export async function readBackup(
  bytes: AsyncIterable<Uint8Array>,
  modules: ReadBackupModules,
  laterStates: readonly (() => AsyncIterable<Uint8Array>)[] = [],
): Promise<ReadBackup> {
  const read = await readState(bytes, modules);
  // A damaged state, or another unlock key, may be the reason for restoring an older one.
  const later = laterStates.map(
    (open) => () =>
      readState(open(), modules).then(
        ({ store }) => store,
        () => undefined,
      ),
  );
  return { ...read, revocations: await revocationsSince(read.store, later) };
}

async function readState(
  bytes: AsyncIterable<Uint8Array>,
  modules: ReadBackupModules,
): Promise<Omit<ReadBackup, "revocations">> {
  const frames = decodeBackupFile(bytes, modules.newDigest);
  const head = await readHeader(frames);
  const header = BackupHeader.decode(head);
  const given = header.sealed ? modules.sealer : undefined;
  const sealer = header.enclosedKey ? modules.sealerOf?.(header.enclosedKey) : given;
  if (header.sealed && sealer === undefined) {
    throw new SwarmError(
      "FailedPrecondition",
      "the backup is encrypted: restoring it needs its unlock key (from the time of the backup) or its --key-file",
      { code: "needs-unlock-key" },
    );
  }
  const store = scratchStore(modules.clock);
  const chunks = chunksOf(frames);
  await loadChunks(store, withRevisionJump(sealer ? openedParts(head, chunks, sealer) : chunks));
  const { cluster } = store;
  const isComplete = cluster?.rootCa !== undefined && cluster.id === header.clusterId;
  if (!isComplete || !store.table("node").get(header.nodeId)) throw damaged(0, "it does not contain exactly one swarm");
  return { header, cluster, store };
}

/**
 * Turns the backup into the state of a swarm with one manager. All other managers become workers, and are asked to join
 * as managers again.
 */
export async function restoredSnapshot(
  backup: ReadBackup,
  manager: RestoredManager,
  isDrill = false,
): Promise<Iterable<Uint8Array>> {
  const { header, store } = backup;
  const writer = store.lead(1);
  await migrate(store, writer, { newIngress: () => defaultIngress(manager.ingressId) });
  await writer.update((tx) => {
    makeOnlyManager(tx, manager);
    suspendBackups(tx);
    beginNotingNodes(tx);
    // An erasure deletes a stack's data. It may have ended since, and a new stack of that name may have data on the
    // nodes.
    for (const { id } of [...tx.table("erasure").all()]) tx.delete("erasure", id);
    if (tx.cluster?.rootCa)
      tx.put("cluster", { ...tx.cluster, rootCa: { ...tx.cluster.rootCa, joinTokens: manager.joinTokens } });
    recordRestore(tx, header, manager.nodeId);
    // A backup of a recovery drill does not make this swarm a drill. Only `isDrill` does, below.
    if (tx.cluster?.isDrill) tx.put("cluster", { ...tx.cluster, isDrill: undefined });
  });
  // These write one row at a time, because a table may not fit in one transaction.
  await markHomesUnverified(store, writer);
  await forgetImageCopies(store, writer);
  // `header.nodeId` is the manager that made the backup. Here, the restored manager has another node's ID.
  if (manager.nodeId !== header.nodeId) await removeLostManager(backup, writer, manager);
  await applyRevocations(store, writer, backup.revocations, manager);
  if (isDrill) await beginDrill(store, writer, manager.nowMs);
  store.stepDown();
  return store.snapshot();
}

function recordRestore(tx: Transaction, { clusterId: objectId, madeAt }: BackupHeader, nodeId: string): void {
  // The transaction has just written this row.
  const firstMs = millis(tx.table("node").get(nodeId)?.meta?.updatedAt);
  const made = new Date(millis(madeAt)).toISOString().replace(/\.\d+/, "");
  const message = `The swarm was restored from a backup of ${made}. The journal lacks what happened in between.`;
  const about = { objectType: "swarm", objectId, objectName: "swarm" };
  addToJournal(tx, { ...about, kind: "restore", action: "succeeded", severity: "warning", firstMs, message }, firstMs);
}

function makeOnlyManager(tx: Transaction, { nodeId, raftId, addr, certificate }: RestoredManager): void {
  const nodes = [...tx.table("node").all()];
  retireRaftIds(
    tx,
    nodes.flatMap((node) => node.manager?.raftId ?? []),
  );
  for (const node of nodes) {
    if (node.id === nodeId)
      tx.put("node", { ...asRole(node, NodeRole.MANAGER, tx), certificate, manager: { raftId, addr } });
    else if (isOrBecomesManager(node)) tx.put("node", { ...asRole(node, NodeRole.WORKER, tx), manager: undefined });
  }
}

/**
 * Has each volume's home (the node with its data) verified, and ends all moves. Data may have moved since the backup,
 * and must not be overwritten.
 */
async function markHomesUnverified(view: View, writer: Writer): Promise<void> {
  for (const row of [...view.table("volume").all()])
    await writer.update((tx) => tx.put("volume", { ...row, isUnverified: true, move: undefined, successor: "" }));
  // A home may have been released from its lease since the backup.
  for (const row of [...view.table("standby").all()].filter(({ lease }) => lease))
    await writer.update((tx) => tx.put("standby", { ...row, lease: undefined }));
}

/** The restored manager takes over a former node's id, but not the layers on its disk. */
async function forgetImageCopies(view: View, writer: Writer): Promise<void> {
  for (const row of [...view.table("image").all()])
    await writer.update((tx) => tx.put("image", { ...row, holders: [], faults: {} }));
}

/** Suspends the backups. The restore may be a drill, while the original swarm still writes to the target. */
function suspendBackups(tx: Transaction): void {
  const { cluster } = tx;
  if (cluster?.backups)
    tx.put("cluster", { ...cluster, backups: { ...cluster.backups, isSuspended: true, replacedBy: undefined } });
}

function asRole(node: Node, role: NodeRole, tx: Transaction): Node {
  invariant(node.spec, "a node has a spec", { nodeId: node.id });
  if (node.spec.desiredRole === role) return { ...node, role };
  return { ...node, role, spec: { ...node.spec, desiredRole: role }, specVersion: tx.version + 1 };
}

async function readHeader(frames: AsyncIterator<Frame>): Promise<Uint8Array> {
  const { done, value } = await frames.next();
  if (done || value.kind !== "header") throw damaged(0, "its header is missing");
  return value.payload;
}

async function loadChunks(store: Store, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  try {
    await store.restore(chunks);
  } catch (error) {
    if (error instanceof SwarmError) throw error;
    // Every checksum was right. So another version of Skep wrote this, or a bug did.
    throw new SwarmError("InvalidArgument", `the backup cannot be read: ${messageOf(error)}`, { cause: error });
  }
}

async function* chunksOf(frames: AsyncIterable<Frame>): AsyncGenerator<Uint8Array> {
  for await (const { kind, payload } of frames) {
    if (kind !== "chunk") throw damaged(0, "it has two headers");
    yield payload;
  }
}

/** Raises the revision, which the first chunk holds. */
async function* withRevisionJump(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const bytes of chunks) yield bytes.length > revisionChunkBytesMax ? bytes : raiseRevision(bytes);
}

function raiseRevision(bytes: Uint8Array): Uint8Array {
  const { chunk } = SnapshotChunk.decode(bytes);
  if (chunk?.$case !== "header") return bytes;
  const value = { ...chunk.value, revision: chunk.value.revision + revisionJump };
  return SnapshotChunk.encode({ chunk: { $case: "header", value } }).finish();
}

/** A store without other members: its proposals are applied at once. */
function scratchStore(clock: Clock): Store {
  const store: Store = new Store(
    {},
    { clock, metrics: silentMetrics, log: { propose: async (data, term) => store.apply({ term, data }) } },
  );
  return store;
}
