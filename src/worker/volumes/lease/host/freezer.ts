// Freezes containers through their cgroups. The engine takes no part, because it may hang, and its `stop` would thaw a
// container that it has paused. https://docs.kernel.org/admin-guide/cgroup-v2.html#core-interface-files

import { readdirSync, readFileSync, writeFileSync } from "node:fs";

const version1 = { line: /^\d+:freezer:(.*)/m, root: "/sys/fs/cgroup/freezer", file: "freezer.state" };
const version2 = { line: /^0::(.*)/m, root: "/sys/fs/cgroup", file: "cgroup.freeze" };

/**
 * Returns the control files of the cgroups that were not frozen before, to pass to `thaw` later. It kills the
 * processes that it cannot freeze.
 */
export function freeze(containerIds: readonly string[], root = ""): readonly string[] {
  const pids = readdirSync(`${root}/proc`).filter((name) => /^\d+$/.test(name));
  const byFile = Map.groupBy(pids, (pid) => controlFileOf(read(`${root}/proc/${pid}/cgroup`), containerIds));
  return [...byFile].flatMap(([file, own]) => {
    if (file === undefined) return [];
    const { frozen, thawed } = wordsOf(file);
    const state = read(root + file).trim();
    if (state !== frozen && !write(root + file, frozen)) for (const pid of own) kill(Number(pid));
    return state === thawed ? file : [];
  });
}

export function thaw(files: readonly string[], root = ""): void {
  for (const file of files) write(root + file, wordsOf(file).thawed);
}

function controlFileOf(cgroups: string, containerIds: readonly string[]): string | undefined {
  const { line, root, file } = version1.line.test(cgroups) ? version1 : version2;
  const steps = line.exec(cgroups)?.[1]?.split("/") ?? [];
  // An init system in the container moves itself further down. An empty id would match every process of the host.
  const own = steps.findIndex((step) => containerIds.some((id) => id !== "" && step.includes(id)));
  return own < 0 ? undefined : `${root}${steps.slice(0, own + 1).join("/")}/${file}`;
}

function wordsOf(file: string): { readonly frozen: string; readonly thawed: string } {
  return file.endsWith(version1.file) ? { frozen: "FROZEN", thawed: "THAWED" } : { frozen: "1", thawed: "0" };
}

/** A process or a cgroup can end at any time. */
function read(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

function write(path: string, text: string): boolean {
  try {
    writeFileSync(path, text, { flag: "r+" });
    return true;
  } catch {
    return false;
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // It has ended already.
  }
}
