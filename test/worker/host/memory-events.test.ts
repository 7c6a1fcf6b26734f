// The count of a container's limit hits, from stand-ins for the kernel's files.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readLimitHits } from "../../../src/worker/host/memory-events.ts";

test.each([
  ["0::/system.slice/docker-c1.scope", 2],
  ["0::/system.slice/docker-c1.scope/init.scope", 2],
  // cgroup v1 has its memory controller elsewhere.
  ["4:memory:/docker/c1\n0::/docker/c1", undefined],
  // Another process has the ID by now.
  ["0::/system.slice", undefined],
])("a process in %j has %s", async (cgroups, hits) => {
  const root = mkdtempSync(join(tmpdir(), "skep-cgroup-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const files = {
    "proc/7/cgroup": `${cgroups}\n`,
    "sys/fs/cgroup/system.slice/memory.events": "oom 9\n",
    "sys/fs/cgroup/system.slice/docker-c1.scope/memory.events": "max 40\noom 2\noom_kill 5\noom_group_kill 0\n",
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  expect(await readLimitHits("c1", 7, root)).toBe(hits);
});
