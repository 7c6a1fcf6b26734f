// Lets the snapshots of several volumes share one pause, also with other nodes.

import { orAborted, SwarmError } from "../../../base/index.ts";
import type { Bytes, Step, WhileStill } from "./files.ts";

type Work = (signal: AbortSignal) => Promise<void>;

/**
 * Starts all snapshots, and calls `whileStill` once when each has asked for it. Their work then runs in parallel. A
 * snapshot that fails earlier fails the others without a pause. All have ended when this settles.
 */
export async function inOnePause<T>(
  snapshots: readonly ((whileStill: WhileStill) => Promise<T>)[],
  whileStill: WhileStill,
): Promise<T[]> {
  const works: Work[] = [];
  const over = Promise.withResolvers<void>();
  // Nobody awaits it if every snapshot fails before it joins.
  over.promise.catch(() => undefined);
  const runAll: Work = async (signal) => {
    const running = works.map((work) => work(signal));
    await Promise.allSettled(running);
    await Promise.all(running);
  };
  const join: WhileStill = async <V>(work: (signal: AbortSignal) => Promise<V>) => {
    let value!: V;
    works.push(async (signal) => {
      value = await work(signal);
    });
    if (works.length === snapshots.length) whileStill(runAll).then(over.resolve, over.reject);
    await over.promise;
    return value;
  };
  const running = snapshots.map((snapshot) => snapshot(join));
  for (const each of running) each.catch(over.reject);
  await Promise.allSettled(running);
  return Promise.all(running);
}

/**
 * Resolves when every node is ready to pause. The returned work reports that this node has copied, and resolves when all
 * have. It runs inside the pause, so there is an instant at which the writers of all nodes are paused.
 */
export async function joinOtherNodes({ pipe }: Step): Promise<Work> {
  const copied = Promise.withResolvers<void>();
  async function* reports(): Bytes {
    yield Uint8Array.of(1);
    await copied.promise;
    yield Uint8Array.of(1);
  }
  const answers = pipe(reports())[Symbol.asyncIterator]();
  const untilAnswer = async (): Promise<void> => {
    if ((await answers.next()).done) throw new SwarmError("Aborted", "the leader ended the shared pause");
  };
  await untilAnswer();
  return (signal) => {
    copied.resolve();
    return orAborted(untilAnswer(), signal);
  };
}
