// Decides how to remove the lock of a restic that this host ran before its last boot. Pure.
//
// restic cannot remove one chosen lock. `restic unlock` removes those that are 30 minutes old, and those with its own
// hostname whose PID is free. So only the host itself can remove a younger lock, and there are two cases:
//
// - The PID is free, and a plain `unlock` does it.
// - Another process has got the PID since the boot. restic would keep the lock, and send that process a SIGHUP. In a
//   new PID namespace, every lock of this host looks dead. That is safe only if it has no other lock, and cannot get
//   one meanwhile, because the dead lock is exclusive.

import { tryParseJson } from "../base/index.ts";
import { countOf, fieldOf } from "./tags.ts";

export interface Lock {
  readonly hostname: string;
  readonly pid: number;
  readonly isExclusive: boolean;
}

export interface LockOwner {
  readonly hostname: string;
  /** The PIDs of the interrupted calls, each with the name of the program that has it now, if any. */
  readonly pids: ReadonlyMap<number, string | undefined>;
}

/** Parses the output of `restic cat lock`. */
export function parseLock(text: string): Lock | undefined {
  const json = tryParseJson(text);
  const hostname = fieldOf(json, "hostname");
  if (typeof hostname !== "string") return undefined;
  return { hostname, pid: countOf(json, "pid"), isExclusive: fieldOf(json, "exclusive") === true };
}

/** Whether the lock may belong to a restic that the reboot interrupted. A lock that could not be read is undefined. */
export function mayBeInterrupted(lock: Lock | undefined, { hostname, pids }: LockOwner): boolean {
  return lock === undefined || (lock.hostname === hostname && pids.has(lock.pid));
}

/** `isolated` runs `unlock` in a new PID namespace. Undefined: there is nothing to remove, or no safe way to do it. */
export function unlockMethod(locks: readonly (Lock | undefined)[], owner: LockOwner): "plain" | "isolated" | undefined {
  const own = locks.filter((lock) => lock === undefined || lock.hostname === owner.hostname);
  const dead = own.flatMap((lock) => (lock && mayBeInterrupted(lock, owner) ? lock : []));
  if (dead.length === 0) return undefined;
  // The programs that have got the PIDs of the dead locks since the boot.
  const successors = dead.flatMap(({ pid }) => owner.pids.get(pid) ?? []);
  if (successors.length === 0) return "plain";
  // A new restic with the same PID may have taken this lock itself.
  const mayBeAlive = own.length > dead.length || successors.some((program) => program.includes("restic"));
  return !mayBeAlive && dead.some(({ isExclusive }) => isExclusive) ? "isolated" : undefined;
}
