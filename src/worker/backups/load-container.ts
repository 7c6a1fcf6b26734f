// Turns a service's container into one that loads a dump. No client reaches it, and it writes only the new copy. Pure.

import { SwarmError } from "../../base/index.ts";
import type { CreateContainer, EngineMount } from "../../engine/index.ts";
import { isWithin } from "../../model/index.ts";

/** The images of databases run the scripts in this directory on an empty volume. Their rows are in the dump already. */
const initDirectory = "/docker-entrypoint-initdb.d";

/** `readOnly`: the paths of the other volumes that the container must not write to. */
export function loadContainer(
  own: CreateContainer,
  copy: EngineMount,
  Labels: CreateContainer["Labels"],
  readOnly: readonly string[] = [],
): CreateContainer {
  const { NetworkingConfig: _networks, ExposedPorts: _ports, ...config } = own;
  const { PortBindings: _bindings, LogConfig: _logs, Mounts = [], ...host } = own.HostConfig;
  const dumped = Mounts.find(({ Target }) => Target === copy.Target);
  if (dumped?.VolumeOptions?.["Subpath"] || Mounts.some((each) => each !== dumped && each.Source === dumped?.Source))
    throw new SwarmError(
      "FailedPrecondition",
      "a dump can only be loaded into a volume that is mounted once and without a subpath",
    );
  // A volume inside another mount, or one in `readOnly`, becomes an empty read-only directory.
  const others = Mounts.filter((each) => each !== dumped && !isWithin(each.Target, initDirectory)).map((each) =>
    harmless(each, readOnly.includes(each.Target) || Mounts.some((outer) => isBelow(each, outer))),
  );
  return {
    ...config,
    Labels,
    Healthcheck: { Test: ["NONE"] },
    HostConfig: { ...host, NetworkMode: "none", Mounts: [copy, ...others, emptyDirectory(initDirectory)] },
  };
}

/** Replaces a named volume with an anonymous one. That has the image's owner, and lets an entrypoint change it. */
function harmless(mount: EngineMount, isReadOnly: boolean): EngineMount {
  if (mount.Type === "bind") return { ...mount, ReadOnly: true, BindOptions: { NonRecursive: true } };
  if (mount.Type !== "volume" || !mount.Source) return mount;
  return isReadOnly || mount.ReadOnly ? emptyDirectory(mount.Target) : { Type: "volume", Target: mount.Target };
}

function isBelow(inner: EngineMount, outer: EngineMount): boolean {
  return inner !== outer && isWithin(inner.Target, outer.Target);
}

function emptyDirectory(Target: string): EngineMount {
  return { Type: "tmpfs", Target, ReadOnly: true };
}
