// Lists the images and project files that a pool's tasks would need on its standby. Pure.

import { MountType } from "../../../gen/skep/v1/specs.ts";
import type { Standby } from "../../../gen/skep/v1/standby.ts";
import type { StandbyOrder } from "../../../gen/skep/v1/transfer.ts";
import { loginAuthFor, mountsSentFiles, sentFilesOf } from "../../../model/index.ts";
import { claimedFilesOf, standbySpecsOf, type View } from "../../../store/index.ts";

/** A *pool* holds a project's data, and its *standby* is the node that keeps a copy to take over with. */
export function needsOf(view: View, row: Standby): Pick<StandbyOrder, "images" | "files"> {
  const specs = standbySpecsOf(view, row);
  const images = specs.flatMap(({ task }) => {
    const { image = "", registryAuth = "", platform, user, mounts = [] } = task?.container ?? {};
    const mountedFiles = mounts.filter(mountsSentFiles).flatMap((mount) => sentFilesOf(mount) ?? []);
    const mounted = mounts.filter((mount) => mount.type === MountType.IMAGE && sentFilesOf(mount) === undefined);
    return [
      { image, registryAuth, platform, user, mountedFiles },
      ...mounted.map(({ source }) => ({ image: source, registryAuth: "", mountedFiles: [] })),
    ];
  });
  const files = specs.flatMap((spec) => [
    ...(spec.task?.container?.mounts.flatMap((mount) => sentFilesOf(mount) ?? []) ?? []),
    ...claimedFilesOf(view, spec).map(({ version }) => version),
  ]);
  const logins = view.table("login");
  return {
    images: images.map((each) => ({ ...each, registryAuth: loginAuthFor(logins, each.image) ?? each.registryAuth })),
    files: [...new Set(files)],
  };
}
