// Starts no container on data whose pool is missing, and moves new data into its pool before the first start.

import type { CreateContainer } from "../../engine/index.ts";
import { expandSource } from "../../model/index.ts";
import { templateFacts } from "../container/templates.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { TaskModules } from "../tasks/modules.ts";
import type { MakeTaskStep } from "./task-step.ts";

/**
 * A *pool* is a file system with snapshots, and the path of a volume in it is a link. This step repairs those links,
 * and comes before the steps that check or create the data.
 */
export const poolLinksStep: MakeTaskStep = (task, modules) => {
  const { poolMover } = modules;
  if (!poolMover || !task.assignment.spec?.container?.mounts.length) return undefined;
  const repair = () => poolMover.repair(sourcesOf(task, modules), task.waits);
  return { prepare: (config: CreateContainer) => repair().then(() => config), beforeStart: repair };
};

/** Moves new data into its pool. It comes after those steps, so the engine has filled a new volume from the image. */
export const poolEntryStep: MakeTaskStep = (task, modules) => {
  const { poolMover } = modules;
  if (!poolMover || !task.assignment.spec?.container?.mounts.length) return undefined;
  let admission: Disposable | undefined;
  return {
    guardStart: (start) => start().finally(() => admission?.[Symbol.dispose]()),
    async beforeStart() {
      const { pools = {}, takeovers = {} } = task.assignment.data ?? {};
      for (const [id, pool] of Object.entries(pools))
        if (!Object.hasOwn(takeovers, id)) await poolMover.enterAtStart(id, pool, task.id, task.waits);
      const sources = sourcesOf(task, modules);
      // Keeps the data from moving into or out of a pool until the container has started.
      admission = await poolMover.admit(sources);
      // A switch that has failed may have left the path without its link.
      await poolMover.repair(sources, task.waits);
    },
  };
};

export function sourcesOf({ assignment }: LocalTask, { node }: TaskModules): readonly string[] {
  const mounts = assignment.spec?.container?.mounts ?? [];
  return mounts.flatMap(({ source }) => expandSource(source, templateFacts(assignment, node())) || []);
}
