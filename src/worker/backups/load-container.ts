// Turns a service's container into one that loads a dump. No client reaches it, and it writes only the new copy. Pure.

import { SwarmError } from "../../base/index.js";
import type { CreateContainer, EngineMount } from "../../engine/index.js";
import { isWithin } from "../../model/index.js";

/** The images of databases run the scripts in this folder on an empty volume. Their rows are in the dump already. */
const initFolder = "/docker-entrypoint-initdb.d";

export function loadContainer(
  own: CreateContainer,
  copy: EngineMount,
  Labels: CreateContainer["Labels"],
): CreateContainer {
  const { NetworkingConfig: _networks, ExposedPorts: _ports, ...config } = own;
  const { PortBindings: _bindings, LogConfig: _logs, Mounts = [], ...host } = own.HostConfig;
  const dumped = Mounts.find(({ Target }) => Target === copy.Target);
  if (dumped?.VolumeOptions?.["Subpath"] || Mounts.some((each) => each !== dumped && each.Source === dumped?.Source))
    throw new SwarmError(
      "FailedPrecondition",
      "a dump can only be loaded into a volume that is mounted once and without a subpath",
    );
  const others = Mounts.filter((each) => each !== dumped && !isWithin(each.Target, initFolder)).map(harmless);
  return {
    ...config,
    Labels,
    Healthcheck: { Test: ["NONE"] },
    HostConfig: { ...host, NetworkMode: "none", Mounts: [copy, ...others, emptyFolder(initFolder)] },
  };
}

/** A database that keeps a part of its data in another mount must fail, because that part would not fit the copy. */
function harmless(mount: EngineMount): EngineMount {
  if (mount.Type === "bind") return { ...mount, ReadOnly: true, BindOptions: { NonRecursive: true } };
  return mount.Type === "volume" && mount.Source ? emptyFolder(mount.Target) : mount;
}

function emptyFolder(Target: string): EngineMount {
  return { Type: "tmpfs", Target, ReadOnly: true };
}
