// Creates the missing sources of a stack's bind mounts, so that a non-root image can write them. The engine would create
// them for root, and a task that started earlier would decide their owner.

import { type EngineMount } from "../../engine/index.ts";
import { isDataMount, isDataSource, stackIn } from "../../model/index.ts";
import type { Owner } from "../project-files/ownership.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const newDirectoriesStep: MakeTaskStep = (task, { projectFiles, files }) => {
  if (!projectFiles || !files || stackIn(task.assignment.serviceLabels) === undefined) return undefined;
  const { container, isOneOff } = task.assignment.spec ?? {};
  const created = container?.mounts.filter(({ bind, source }) => bind?.createMountpoint && isDataSource(source)) ?? [];
  // Whether the directory is missing, or this task may become the owner of one that Skep has created for another.
  const isDue = async (path: string, mayClaim: boolean): Promise<boolean> => {
    const isMissing = (await files.look(path, true)) === undefined;
    if (isMissing) return true;
    return mayClaim && projectFiles.mayClaim(path, task.assignment);
  };
  return {
    async prepare(config) {
      let owner: Owner | undefined;
      // The config has the sources with their templates filled in.
      for (const { Source = "", Target } of outerFirst(config.HostConfig.Mounts ?? [])) {
        const mount = created.find(({ target }) => target === Target);
        // A sync has created its directory, and chooses its own owner.
        if (mount === undefined || mount.files) continue;
        const writes = isDataMount(mount);
        // `service run --user` must not take a directory from the service.
        const mayClaim = writes && !isOneOff;
        if (!(await isDue(Source, mayClaim).catch(() => false))) continue;
        if (writes) owner ??= await projectFiles.ownerOf(task.assignment, task.waits);
        await projectFiles.createDirectory(Source, task.assignment, writes ? owner : undefined);
      }
      return config;
    },
  };
};

function outerFirst(mounts: readonly EngineMount[]): readonly EngineMount[] {
  return mounts.toSorted((a, b) => (a.Source?.length ?? 0) - (b.Source?.length ?? 0));
}
