// Reads and signals the processes of the host.

import { readdir, readFile } from "node:fs/promises";

export interface HostProcess {
  readonly pid: number;
  /** Such as `T` for stopped, or `Z` for ended and not yet reaped. */
  readonly state: string;
  readonly parent: number;
  readonly session: number;
  /** Tells the process from a later one with its ID. */
  readonly startTicks: string;
}

/** The processes in the sessions of `known`, and all that they have started. */
export function familyOf(known: readonly HostProcess[], all: readonly HostProcess[]): readonly HostProcess[] {
  const family = new Set(all.filter(({ session }) => known.some((each) => each.session === session)));
  for (const { pid } of family) for (const each of all) if (each.parent === pid) family.add(each);
  return [...family];
}

export async function processes(): Promise<readonly HostProcess[]> {
  const found: HostProcess[] = [];
  for (const pid of (await readdir("/proc")).map(Number).filter(Boolean)) {
    const each = await processOf(pid);
    if (each) found.push(each);
  }
  return found;
}

export async function processOf(pid: number): Promise<HostProcess | undefined> {
  const stat = await read(pid, "stat");
  // A line reads `PID (NAME) STATE PPID PGRP SESSION …`. The name may have spaces, so fields count from its `)`.
  const { 1: state = "", 2: parent, 4: session, 20: startTicks } = stat.slice(stat.lastIndexOf(")")).split(" ");
  return startTicks === undefined
    ? undefined
    : { pid, state, parent: Number(parent), session: Number(session), startTicks };
}

/** Empty: the process has ended, or is hidden. */
export function read(pid: number, name: string): Promise<string> {
  return readFile(`/proc/${pid}/${name}`, "latin1").catch(() => "");
}

export function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
