// Ends commands that run beside a container's program. The engine has no call for that, and a command outlives its
// connection.

import { readdir, readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { EndExecs } from "../backups/steps.js";

/** Time for a failed dump to exit after SIGTERM. */
const graceMs = 5_000;
const roundMs = 100;

interface HostProcess {
  readonly pid: number;
  readonly parent: number;
  readonly session: number;
}

/**
 * Ends children before their parents. An orphan goes to the container's first process, and PostgreSQL takes a killed
 * child for a crash of its own. Only a command that keeps starting children is killed as a whole.
 */
export const endExecs: EndExecs = async (variable) => {
  const all = await processes();
  let left: readonly HostProcess[] = [];
  for (const each of all) if (await isExec(each, variable)) left = [...left, each];
  const asked = new Set<number>();
  for (let ms = 0; left.length > 0 && ms <= 2 * graceMs; ms += roundMs) {
    left = familyOf(left, await processes());
    for (const { pid } of left) {
      if (ms < 2 * graceMs && left.some(({ parent }) => parent === pid)) continue;
      if (ms >= graceMs || !asked.has(pid)) send(pid, ms < graceMs ? "SIGTERM" : "SIGKILL");
      asked.add(pid);
    }
    await sleep(roundMs);
  }
};

/** The engine starts a command in a new session, from outside the container. A server that a command left is not one. */
async function isExec({ pid, parent, session }: HostProcess, variable: string): Promise<boolean> {
  if (session !== pid || !`\0${await read(pid, "environ")}`.includes(`\0${variable}`)) return false;
  return (await read(pid, "cgroup")) !== (await read(parent, "cgroup"));
}

/** The processes in the sessions of `known`, and all that they have started. */
function familyOf(known: readonly HostProcess[], all: readonly HostProcess[]): readonly HostProcess[] {
  const family = new Set(all.filter(({ session }) => known.some((each) => each.session === session)));
  for (const { pid } of family) for (const each of all) if (each.parent === pid) family.add(each);
  return [...family];
}

async function processes(): Promise<readonly HostProcess[]> {
  const found: HostProcess[] = [];
  for (const pid of (await readdir("/proc")).map(Number).filter(Boolean)) {
    const stat = await read(pid, "stat");
    const [, , parent, , session] = stat.slice(stat.lastIndexOf(")")).split(" ");
    if (session !== undefined) found.push({ pid, parent: Number(parent), session: Number(session) });
  }
  return found;
}

/** Empty: the process has ended, or is hidden. */
function read(pid: number, name: string): Promise<string> {
  return readFile(`/proc/${pid}/${name}`, "latin1").catch(() => "");
}

function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
