// Reads the kernel's counts of a container's OOM events. The engine's `oom` events say less. With cgroup v2, it also
// sends one for a kill by a host that has run out. With cgroup v1, it may send several for one kill.
// https://docs.kernel.org/admin-guide/cgroup-v2.html#memory-interface-files
// https://docs.kernel.org/admin-guide/cgroup-v1/memory.html#oom-control

import { readFile } from "node:fs/promises";
import type { OomCounts } from "../tasks/modules.ts";

/** Returns no counts if the process has ended. */
export async function readOomCounts(containerId: string, pid: number, root = ""): Promise<OomCounts> {
  const read = (path: string) => readFile(root + path, "utf8").catch(() => "");
  // The line looks like `4:memory:/docker/ID` with cgroup v1, and like `0::/system.slice/docker-ID.scope` with v2.
  const cgroups = await read(`/proc/${pid}/cgroup`);
  const v1 = /^\d+:memory:(.*)/m.exec(cgroups)?.[1];
  const steps = (v1 ?? /^0::(.*)/m.exec(cgroups)?.[1])?.split("/") ?? [];
  // An init system in the container moves itself further down.
  const depth = steps.findIndex((step) => step.includes(containerId)) + 1;
  if (depth === 0) return {};
  const own = steps.slice(0, depth).join("/");
  if (v1 === undefined) {
    const events = await read(`/sys/fs/cgroup${own}/memory.events`);
    return { limitHits: countIn(events, "oom"), kills: countIn(events, "oom_kill") };
  }
  // This count leaves out the kills further down, so 0 says nothing.
  return { kills: countIn(await read(`/sys/fs/cgroup/memory${own}/memory.oom_control`), "oom_kill") || undefined };
}

function countIn(text: string, key: string): number | undefined {
  const digits = new RegExp(`^${key} (\\d+)$`, "m").exec(text)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
