// Reads whether a container has reached its memory limit. With cgroup v2, the engine also sends an `oom` event for a
// kill by a host that has run out. https://docs.kernel.org/admin-guide/cgroup-v2.html#memory-interface-files

import { readFile } from "node:fs/promises";

/** Undefined: the process has ended, or the host has cgroup v1, where every `oom` event is about a limit. */
export async function readLimitHits(containerId: string, pid: number, root = ""): Promise<number | undefined> {
  const read = (path: string) => readFile(root + path, "utf8").catch(() => "");
  // The cgroup v2 line looks like `0::/system.slice/docker-ID.scope`.
  const steps = /^0::(.*)/m.exec(await read(`/proc/${pid}/cgroup`))?.[1]?.split("/") ?? [];
  // An init system in the container moves itself further down.
  const own = steps.findIndex((step) => step.includes(containerId));
  if (own < 0) return undefined;
  const hits = /^oom (\d+)$/m.exec(await read(`/sys/fs/cgroup${steps.slice(0, own + 1).join("/")}/memory.events`))?.[1];
  return hits === undefined ? undefined : Number(hits);
}
