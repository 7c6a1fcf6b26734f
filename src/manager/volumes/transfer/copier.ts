// Copies a volume to a staging copy on another node, pass by pass, and at last gives that copy the volume's name.
//
// The digest of the final pass covers names, types, sizes, owners, modes, mtimes in seconds, link counts and link
// targets. rsync checks the content of each file that it sends. If the digests differ, the final pass starts once more
// with an empty staging copy. That also happens if the task separated two names of a hard link.
//
// A new leader repeats the pass with the same id, and continues the same staging copy. If the copy was installed and
// the source has not changed, the final pass does nothing.

import { type Environment, isKind, messageOf, newId, SwarmError } from "../../../base/index.ts";
import { type TransferResult, TransferStep, type TreeSize } from "../../../gen/skep/v1/transfer.ts";
import {
  type CopyOrder,
  type CopyProgress,
  copyReserveBytes,
  megabytes,
  roomForTasks,
  type VolumeCopier,
} from "../../../model/index.ts";
import type { TransferJobs } from "./jobs.ts";
import type { FieldsOf, Order, TransferKey } from "./orders.ts";
import { relay } from "./relay.ts";

/** A running task can spoil a pass, for example by shortening a file while it is read. */
const triesMax = 3;

export interface CopierModules extends Omit<Environment, "metrics"> {
  readonly jobs: TransferJobs;
  /** Rejects unless a quorum confirms that this manager still leads. */
  readonly readIndex: () => Promise<unknown>;
}

/**
 * `isSnapshot`: the staging copy stays a staging copy, for a backup. `directory`: the source, in place of the volume.
 */
export type PassOrder = CopyOrder & { readonly isSnapshot?: boolean; readonly directory?: string };
type OnProgress = (progress: CopyProgress) => void;

type PassResult =
  | { readonly kind: "copied"; readonly labels: TransferResult["labels"] }
  /** An earlier call gave this very state the volume's name. */
  | { readonly kind: "installed" }
  | { readonly kind: "incomplete"; readonly reason: string };

export class Copier implements VolumeCopier {
  readonly #modules: CopierModules;

  constructor(modules: CopierModules) {
    this.#modules = modules;
  }

  async copy(order: PassOrder, onProgress: OnProgress, signal: AbortSignal): Promise<void> {
    try {
      await (order.isFinal
        ? this.#copyFinal(order, onProgress, signal)
        : this.#copyIncremental(order, onProgress, signal));
    } catch (error) {
      // The target's disk is full, so the partial copy must not keep its space.
      if (isKind(error, "ResourceExhausted")) await this.discard(order, signal);
      throw error;
    }
  }

  async pull(
    { moveId, volume, to }: Omit<CopyOrder, "isFinal">,
    image: FieldsOf<TransferStep.PULL>,
    signal: AbortSignal,
  ): Promise<void> {
    const { jobs } = this.#modules;
    await jobs.run(to, { step: TransferStep.PULL, volume, moveId, ...image }, signal);
  }

  async isSame({ moveId, volume, from, to }: Omit<CopyOrder, "isFinal">, signal: AbortSignal): Promise<boolean> {
    const order: Order = { step: TransferStep.DIGEST, volume, moveId, isFinal: true };
    const digests = Promise.all([from, to].map((nodeId) => this.#modules.jobs.run(nodeId, order, signal)));
    return digests.then(
      ([a, b]) => a?.digest === b?.digest,
      () => false,
    );
  }

  async discard({ moveId, volume, from, to }: Omit<CopyOrder, "isFinal">, signal: AbortSignal): Promise<void> {
    const { jobs, log } = this.#modules;
    const discardOn = (nodeId: string): Promise<unknown> =>
      jobs.run(nodeId, { step: TransferStep.DISCARD, volume, moveId }, signal).catch((error: unknown) => {
        log.info("cleanup of a volume transfer postponed", { volume, reason: messageOf(error) });
      });
    // The source has only listings, so nobody waits for a source that is away.
    if (from !== to) void discardOn(from);
    await discardOn(to);
  }

  async setAside(nodeId: string, path: string, suffix: string, signal: AbortSignal): Promise<void> {
    await this.#modules.readIndex();
    await this.#modules.jobs.run(nodeId, { step: TransferStep.SET_ASIDE, volume: path, moveId: suffix }, signal);
  }

  /** Gives a flushed staging copy the volume's name (T2). Returns the new name of an older copy, or "". */
  async install(
    nodeId: string,
    order: TransferKey & FieldsOf<TransferStep.INSTALL>,
    signal: AbortSignal,
  ): Promise<string> {
    await this.#modules.readIndex();
    return (await this.#modules.jobs.run(nodeId, { ...order, step: TransferStep.INSTALL }, signal)).aside;
  }

  async #copyIncremental(order: PassOrder, onProgress: OnProgress, signal: AbortSignal): Promise<void> {
    for (let count = 1; ; count++) {
      const end = await this.#pass(order, { isFresh: false, onProgress }, signal);
      if (end.kind !== "incomplete") return;
      if (count >= triesMax) throw new SwarmError("Aborted", end.reason);
    }
  }

  async #copyFinal(order: PassOrder, onProgress: OnProgress, signal: AbortSignal): Promise<void> {
    const { volume, moveId, to } = order;
    let end = await this.#pass(order, { isFresh: false, onProgress }, signal);
    if (end.kind === "incomplete") {
      // @log The tasks stay down meanwhile. Look for a process on the host that writes to the volume.
      this.#modules.log.warn("volume copy differs from the original: copying it again in full", {
        volume,
        reason: end.reason,
      });
      end = await this.#pass(order, { isFresh: true, onProgress }, signal);
    }
    if (end.kind === "incomplete") throw new SwarmError("Aborted", end.reason);
    if (end.kind === "copied" && !order.isSnapshot)
      await this.install(to, { volume, moveId, labels: end.labels }, signal);
  }

  async #pass(
    order: PassOrder,
    { isFresh, onProgress }: { readonly isFresh: boolean; readonly onProgress: OnProgress },
    signal: AbortSignal,
  ): Promise<PassResult> {
    const { jobs, random } = this.#modules;
    const { volume, moveId, from, to, isFinal, isSnapshot = false } = order;
    const pass = newId(random);
    const common = { volume, moveId, isFinal, isSnapshot, pass };
    const atSource = { ...common, volume: order.directory ?? volume };
    const source = await jobs.run(from, { ...atSource, step: TransferStep.CHECK }, signal);
    const target = await jobs.run(to, { ...common, step: TransferStep.PREPARE, isFresh }, signal);
    if (from !== to) this.#checkIdMapping(order, source.idMapping, target.idMapping);
    const scan = await jobs.run(from, { ...atSource, step: TransferStep.SCAN, base: target.pass }, signal);
    // An earlier call has already given the copy the volume's name. `runs` are the rsync runs that the source's changes
    // since then would need. If there are any, the copy starts again from nothing.
    if (target.isInstalled) {
      return scan.runs.length === 0 ? { kind: "installed" } : this.#pass(order, { isFresh: true, onProgress }, signal);
    }
    this.checkFreeSpace(order, scan.size, target);

    const totalBytes = scan.changedBytes;
    let sentBytes = 0;
    const onBytes = (count: number): void => {
      sentBytes += count;
      onProgress({ doneBytes: Math.min(sentBytes, totalBytes), totalBytes });
    };
    onBytes(0);
    for (const run of scan.runs) {
      const { incomplete } = await this.#send(order, { ...common, run }, onBytes, signal);
      if (incomplete !== "") return { kind: "incomplete", reason: `some files were not copied: ${incomplete}` };
    }

    const [copy, original] = await Promise.all([
      jobs.run(to, { ...common, step: TransferStep.COMMIT, size: scan.size }, signal),
      isFinal ? jobs.run(from, { ...atSource, step: TransferStep.DIGEST }, signal) : undefined,
    ]);
    if (original && original.digest !== copy.digest) {
      const reason = `the copy of volume ${volume} differs from the original: a process may still be writing to it`;
      return { kind: "incomplete", reason };
    }
    onBytes(totalBytes);
    return { kind: "copied", labels: source.labels };
  }

  /** Connects the rsync of the source with the rsync of the target. */
  async #send(
    { from, to, volume, directory }: PassOrder,
    order: TransferKey & FieldsOf<TransferStep.SEND>,
    onBytes: (count: number) => void,
    signal: AbortSignal,
  ): Promise<TransferResult> {
    const sender = { nodeId: from, order: { ...order, volume: directory ?? volume, step: TransferStep.SEND } } as const;
    const receiver = { nodeId: to, order: { ...order, step: TransferStep.RECEIVE } } as const;
    return (await relay(this.#modules, [sender, receiver], signal, onBytes)).sent;
  }

  /** Owners are copied as numbers, so containers would see other owners under another mapping. */
  #checkIdMapping({ from, to }: PassOrder, sourceIds: string, targetIds: string): void {
    if (sourceIds === targetIds) return;
    const on = (nodeId: string, ids: string): string => `${ids || "none"} on ${this.#modules.jobs.nameOf(nodeId)}`;
    const text = `the engines map user ids differently (userns-remap): ${on(from, sourceIds)}, ${on(to, targetIds)}`;
    throw new SwarmError("FailedPrecondition", text);
  }

  /** Throws unless a staging copy has space to grow to `size`. The last argument is the result of PREPARE. */
  checkFreeSpace(
    { volume, to, isSnapshot }: Pick<PassOrder, "volume" | "to" | "isSnapshot">,
    size: TreeSize | undefined,
    { size: staged, free, canClone }: TransferResult,
  ): void {
    if (!size || !free) return;
    // A file system with reflinks clones the files, which takes no space for their content.
    const neededBytes = canClone ? 0 : size.bytes - (staged?.bytes ?? 0);
    const neededFiles = size.files - (staged?.files ?? 0);
    const refuse = (needed: string, left: string): never => {
      const text = `volume ${volume} needs ${needed} on node ${this.#modules.jobs.nameOf(to)}, which has ${left} free`;
      throw new SwarmError("ResourceExhausted", text);
    };
    const reserveBytes = Math.max(copyReserveBytes, isSnapshot ? roomForTasks(free).bytes : 0);
    if (neededBytes + reserveBytes > free.bytes) refuse(megabytes(neededBytes + reserveBytes), megabytes(free.bytes));
    if (free.files > 0 && neededFiles > free.files) refuse(`${neededFiles} inodes`, String(free.files));
  }
}
