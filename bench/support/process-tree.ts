// What a process uses together with its children, according to the kernel.

import { readdirSync, readFileSync } from "node:fs";

const tickMs = 10;

export interface TreeUse {
  /** Includes children that have ended. */
  readonly cpuMs: number;
  readonly residentMiB: number;
  /** The part of the resident memory that is no copy of a file. */
  readonly anonymousMiB: number;
}

export function treeUse(pid: number): TreeUse {
  const read = (path: string): string => readFileSync(`/proc/${pid}/${path}`, "latin1");
  const ofThreads = (name: string) => readdirSync(`/proc/${pid}/task`).map((id) => read(`task/${id}/${name}`));
  const mib = (name: string): number => Number(new RegExp(`${name}:\\s+(\\d+)`).exec(read("status"))?.[1] ?? 0) / 1024;
  const endedTicks = read("stat")
    .replace(/^.*\) /s, "")
    .split(" ")
    .slice(13, 15)
    .map(Number);
  const ownNs = ofThreads("schedstat").map((line) => Number.parseInt(line, 10));
  const children = (ofThreads("children").join(" ").match(/\d+/g) ?? []).flatMap(childUse);
  return {
    cpuMs: sum([sum(ownNs) / 1e6, sum(endedTicks) * tickMs, ...children.map((child) => child.cpuMs)]),
    residentMiB: mib("VmRSS") + sum(children.map((child) => child.residentMiB)),
    anonymousMiB: mib("RssAnon") + sum(children.map((child) => child.anonymousMiB)),
  };
}

/** A child may end while it is read. */
function childUse(pid: string): readonly TreeUse[] {
  try {
    return [treeUse(Number(pid))];
  } catch {
    return [];
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
