// Lets older engines create the missing source of a bind mount. They do that only for the short form in `Binds`.

import { compareVersions } from "../../base/index.ts";
import type { CreateContainer, EngineMount } from "../engine.ts";

export function withCreatingBinds(config: CreateContainer, apiVersion: string): CreateContainer {
  const { Mounts = [], Binds = [] } = config.HostConfig;
  // API 1.42 added the option CreateMountpoint to the long form.
  if (compareVersions(apiVersion, "1.42") >= 0 || !Mounts.some(needsShortForm)) return config;
  const HostConfig = {
    ...config.HostConfig,
    Mounts: Mounts.filter((mount) => !needsShortForm(mount)),
    Binds: [...Binds, ...Mounts.filter(needsShortForm).map(shortForm)],
  };
  return { ...config, HostConfig };
}

/** Whether a bind must go into `Binds`. The short form cannot hold a colon in a path, or the option NonRecursive. */
function needsShortForm({ Source, Target, BindOptions = {} }: EngineMount): boolean {
  return BindOptions["CreateMountpoint"] === true && !BindOptions["NonRecursive"] && /^\/[^:]*$/.test(Source + Target);
}

function shortForm({ Source, Target, ReadOnly, BindOptions }: EngineMount): string {
  const propagation = BindOptions?.["Propagation"];
  return `${Source}:${Target}:${ReadOnly ? "ro" : "rw"}${typeof propagation === "string" ? `,${propagation}` : ""}`;
}
