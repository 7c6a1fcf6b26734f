// A container's OOM counts, from stand-ins for the kernel's files.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readOomCounts } from "../../../src/worker/host/memory-events.ts";

test.each([
  ["0::/system.slice/docker-c1.scope", { limitHits: 2, kills: 5 }],
  ["0::/system.slice/docker-c1.scope/init.scope", { limitHits: 2, kills: 5 }],
  // cgroup v1 has its memory controller elsewhere.
  ["4:memory:/docker/c1\n0::/docker/c1", { kills: 3 }],
  ["4:memory:/nested/c1/init.scope", {}],
  // Another process has the ID by now.
  ["0::/system.slice", {}],
])("a process in %j has %j", async (cgroups, counts) => {
  const root = mkdtempSync(join(tmpdir(), "skep-cgroup-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const files = {
    "proc/7/cgroup": `${cgroups}\n`,
    "sys/fs/cgroup/system.slice/memory.events": "oom 9\n",
    "sys/fs/cgroup/system.slice/docker-c1.scope/memory.events": "max 40\noom 2\noom_kill 5\noom_group_kill 0\n",
    "sys/fs/cgroup/memory/docker/c1/memory.oom_control": "oom_kill_disable 0\nunder_oom 0\noom_kill 3\n",
    "sys/fs/cgroup/memory/nested/c1/memory.oom_control": "oom_kill 0\n",
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  expect(await readOomCounts("c1", 7, root)).toEqual(counts);
});
