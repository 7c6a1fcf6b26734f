// Mounts the anonymous volumes of a one-off task read-only, so that a write which its service would never see fails at
// once. The engine refuses a read-only volume without a name, so each gets one. It still has the image's files.

import { messageOf } from "../../base/index.ts";
import type { EngineMount } from "../../engine/index.ts";
import { cleanPath, isWithin, readOnlyVolumesLabel, unnamedPathsOf } from "../../model/index.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const runReadOnlyStep: MakeTaskStep = (task, { engine, log }) => {
  const { spec, serviceLabels } = task.assignment;
  if (!spec?.isOneOff || !serviceLabels[readOnlyVolumesLabel]) return undefined;
  const Labels = { [readOnlyVolumesLabel]: task.id };
  const removeVolumes = async (): Promise<void> => {
    const { signal } = new AbortController();
    for (const name of await engine.volumes(Labels, signal)) await engine.removeVolume(name, signal);
  };
  return {
    async prepare(config) {
      const { Mounts: given = [], Tmpfs = {} } = config.HostConfig;
      const declared = (await engine.imageVolumes?.(config.Image, task.calls)) ?? [];
      const targets = [...given.map(({ Target }) => Target), ...Object.keys(Tmpfs), ...declared].map(cleanPath);
      // An earlier step may have mounted one of the service's volumes at the path. The service sees the writes there.
      const isOwn = (path: string) => !given.some(({ Source, Target }) => Source && cleanPath(Target) === path);
      // The engine could not create a mount point in a read-only volume. If the command writes there, its client fails.
      const hasMountInside = (path: string) => targets.some((target) => target !== path && isWithin(target, path));
      const paths = unnamedPathsOf(spec.container?.mounts ?? [], declared).filter(
        (path) => isOwn(path) && !hasMountInside(path),
      );
      const readOnly = paths.map(
        (Target, index): EngineMount => ({
          Type: "volume",
          Source: `skep-run.${task.id}.${index}.read-only`,
          Target,
          ReadOnly: true,
          VolumeOptions: { Labels },
        }),
      );
      const Mounts = [...given.filter(({ Target }) => !paths.includes(cleanPath(Target))), ...readOnly];
      return { ...config, HostConfig: { ...config.HostConfig, Mounts } };
    },
    release: () =>
      removeVolumes().catch((error: unknown) =>
        log.debug("removing the volumes of a run failed", { task: task.name, error: messageOf(error) }),
      ),
  };
};
