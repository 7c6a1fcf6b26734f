// Gives the container the files that its deploy has sent.

import { truncate } from "../../base/index.js";
import type { MakeTaskStep } from "./task-step.js";

const keptShownMax = 5;

export const projectFilesStep: MakeTaskStep = (task, { projectFiles }) => {
  const files = projectFiles?.of(task.assignment.spec?.container);
  return files && { prepare: (config) => files.mountedIn(config, task.waits), release: () => files.release() };
};

/** Lays files over the task's folders just before its first start. A task that it replaces has usually stopped by then. */
export const laidFilesStep: MakeTaskStep = (task, { projectFiles }) => {
  const container = task.assignment.spec?.container;
  const files = container?.mounts.some((mount) => mount.files) ? projectFiles?.of(container) : undefined;
  if (files === undefined) return undefined;
  return {
    // The engine would make an empty folder, also in the place of a file.
    prepare: (config) => files.lay({ onlyIfEmpty: true }, task.waits).then(() => config),
    async beforeStart() {
      const kept = task.container.isFresh ? await files.lay({ onlyIfEmpty: false }, task.waits) : [];
      const { status } = task;
      if (kept.length === 0 || !status.container) return;
      const keptFiles = { paths: kept.slice(0, keptShownMax).map((path) => truncate(path, 256)), count: kept.length };
      task.report(
        { state: status.state, message: status.message },
        { ...status, container: { ...status.container, keptFiles } },
      );
    },
    release: () => files.release(),
  };
};
