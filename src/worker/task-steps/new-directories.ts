// Creates the missing source of a stack's writable bind mount for the task's user, so that a non-root image can write it.

import { isDataMount, stackIn } from "../../model/index.js";
import type { MakeTaskStep } from "./task-step.js";

export const newDirectoriesStep: MakeTaskStep = (task, { projectFiles, files }) => {
  if (!projectFiles || !files || stackIn(task.assignment.serviceLabels) === undefined) return undefined;
  const mounts = task.assignment.spec?.container?.mounts ?? [];
  const created = mounts.filter((mount) => mount.bind?.createMountpoint && isDataMount(mount));
  const isMissing = (path: string): Promise<boolean> =>
    files.look(path).then(
      (facts) => facts === undefined,
      () => false,
    );
  return {
    async prepare(config) {
      const missing: string[] = [];
      // The config has the sources with their templates filled in.
      for (const { Source = "", Target } of config.HostConfig.Mounts ?? [])
        if (created.some(({ target }) => target === Target) && (await isMissing(Source))) missing.push(Source);
      if (missing.length > 0)
        await projectFiles.createDirectories(missing, await projectFiles.ownerOf(task.assignment, task.waits));
      return config;
    },
  };
};
