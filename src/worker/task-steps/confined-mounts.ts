// Checks the mounts of a deployer's task before each create and each start. A create already writes into a volume, and
// only a container keeps its volume from being replaced.

import type { EngineMount } from "../../engine/index.ts";
import { MountType } from "../../gen/skep/v1/specs.ts";
import { expandSource } from "../../model/index.ts";
import { readOnlyBindOptions, requireOwnVolume } from "../access/confined-mounts.ts";
import { templateFacts } from "../container/templates.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const confinedMountsStep: MakeTaskStep = (task, modules) => {
  if (task.assignment.confinement === undefined) return undefined;

  /**
   * A deployer is a user who may deploy only to certain stacks. Throws if a volume does not belong to those. Returns,
   * by source, the options that each read-only bind mount needs so that no mount below it is writable.
   */
  const check = async (): Promise<ReadonlyMap<string | undefined, EngineMount["BindOptions"]>> => {
    const { assignment, waits } = task;
    const { stacks = [], volumes = [], readOnlyBinds = [] } = assignment.confinement ?? {};
    const expanded = (source: string): string =>
      expandSource(source, templateFacts(assignment, modules.node())) ?? source;
    for (const name of volumes.map(expanded)) {
      // The swarm already knows this volume as the task's data on this node.
      const isKnown = Object.hasOwn(assignment.data?.required ?? {}, name);
      await requireOwnVolume({ name, stacks, isKnown }, modules, waits);
    }
    const options = new Map<string, EngineMount["BindOptions"]>();
    for (const { type, source, readOnly, bind } of assignment.spec?.container?.mounts ?? []) {
      const isSafe = bind?.nonRecursive || bind?.readOnlyForceRecursive;
      if (type === MountType.BIND && readOnly && !isSafe && readOnlyBinds.includes(source))
        options.set(expanded(source), await readOnlyBindOptions(expanded(source), modules, waits));
    }
    return options;
  };

  return {
    async prepare(config) {
      const options = await check();
      if (options.size === 0) return config;
      const Mounts = (config.HostConfig.Mounts ?? []).map((mount) => {
        const more =
          mount.Type === "bind" && mount.ReadOnly && !mount.BindOptions?.["NonRecursive"] && options.get(mount.Source);
        return more ? { ...mount, BindOptions: { ...mount.BindOptions, ...more } } : mount;
      });
      return { ...config, HostConfig: { ...config.HostConfig, Mounts } };
    },
    beforeStart: async () => {
      await check();
    },
  };
};
