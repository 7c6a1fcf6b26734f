// Spreads work over threads of this process. Each thread runs the same program and handles one task at a time.

import { isMainThread, parentPort, Worker } from "node:worker_threads";

/** Most objects of a simulation die young. */
const resourceLimits = { maxYoungGenerationSizeMb: 192 };

/** Whether this is the main thread. */
export { isMainThread };

/** In a thread: handles tasks until the program ends the thread. */
export function serve<Task, Result>(work: (task: Task) => Promise<Result>): void {
  parentPort?.on("message", (task: Task) => {
    void work(task).then((result) => parentPort?.postMessage(result));
  });
}

export interface Threads {
  readonly program: URL;
  /** The arguments for the thread. */
  readonly args: readonly string[];
  readonly count: number;
}

/** Gives the tasks to threads that run `program`; resolves once all are done. An error in a thread ends everything. */
export async function inThreads<Task, Result>(
  { program, args, count }: Threads,
  tasks: Iterator<Task>,
  onResult: (result: Result) => Promise<void> | void,
): Promise<void> {
  const one = async (): Promise<void> => {
    const thread = new Worker(program, { argv: [...args], resourceLimits });
    try {
      for (let next = tasks.next(); next.done !== true; next = tasks.next()) {
        await onResult(await ask<Task, Result>(thread, next.value));
      }
    } finally {
      await thread.terminate();
    }
  };
  await Promise.all(Array.from({ length: count }, one));
}

function ask<Task, Result>(thread: Worker, task: Task): Promise<Result> {
  return new Promise((resolve, reject) => {
    thread.once("error", reject);
    thread.once("message", (result: Result) => {
      thread.off("error", reject);
      resolve(result);
    });
    thread.postMessage(task);
  });
}
