// Pulls the images that a task mounts, if the node lacks them.

import { MountType } from "../../gen/skep/v1/specs.js";
import { mountsSentFiles, pullPolicyOf } from "../../model/index.js";
import { pullOf } from "../images/pull.js";
import type { MakeTaskStep } from "./task-step.js";

export const mountedImagesStep: MakeTaskStep = (task, { images }) => {
  const mounts = task.assignment.spec?.container?.mounts ?? [];
  if (!mounts.some((mount) => mount.type === MountType.IMAGE && !mountsSentFiles(mount))) return undefined;
  return {
    async prepare(config) {
      const { assignment } = task;
      for (const { Type, Source: image } of config.HostConfig.Mounts ?? []) {
        if (Type !== "image" || image === undefined) continue;
        const registryAuth = assignment.mountLogins.find((each) => each.image === image)?.registryAuth ?? "";
        const policy = pullPolicyOf(assignment.serviceLabels, image) ?? "missing";
        await images.ensure(
          { ...pullOf(assignment), image, registryAuth, policy, platform: undefined },
          task.waits,
          () => {},
        );
      }
      return config;
    },
  };
};
