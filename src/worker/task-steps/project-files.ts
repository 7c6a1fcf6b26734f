// Gives the container the files that its deploy has sent.

import type { MakeTaskStep } from "./task-step.js";

export const projectFilesStep: MakeTaskStep = (task, { projectFiles }) => {
  const files = projectFiles?.of(task.assignment.spec?.container);
  return files && { prepare: (config) => files.mountedIn(config, task.waits), release: () => files.release() };
};
