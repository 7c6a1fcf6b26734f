// Decides which user owns the project files in a directory that several services mount. Pure.
//
// For example, `nginx` runs as root and reads ./www, and `php` and `cron` write it as the users 33 and 1000:
//
// 1. `nginx` starts first, so root owns the files.
// 2. `php` starts. A writer outranks a reader (`roles`), so user 33 gets them.
// 3. `cron` has the same role. Its task was created later, so it has less *seniority*, and user 33 keeps the files.

import { isRecord } from "../../base/index.ts";

/** The IDs on the host, which differ from a container's under `userns-remap`. */
export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export interface Claimant extends Owner {
  /** `TaskAssignment.seniority`. A stored claim may lack it, and then stands. */
  readonly seniority?: string | undefined;
}

/** The user that a task runs as, and how it uses a directory. */
export interface User extends Claimant {
  /** Empty for a one-off task, whose service never comes back. */
  readonly service: string;
  readonly role: (typeof roles)[number];
}

/** In ascending order of the need to own the files. Root can usually write them anyway. */
const roles = ["root reader", "reader", "root writer", "job", "writer"] as const;

/** Sorts after the seniority of every task, which starts with a digit. */
export const leastSeniority = "last";

export function isUser(value: unknown): value is User {
  if (!isRecord(value)) return false;
  const { uid, gid, service, role, seniority = "" } = value;
  const hasIds = [uid, gid].every((id) => Number.isSafeInteger(id) && Number(id) >= 0);
  return hasIds && typeof service === "string" && typeof seniority === "string" && roles.some((each) => each === role);
}

export function roleOf(use: { isRoot: boolean; isJob: boolean; writes: boolean }): User["role"] {
  if (!use.writes) return use.isRoot ? "root reader" : "reader";
  if (use.isRoot) return "root writer";
  return use.isJob ? "job" : "writer";
}

/**
 * Returns the owner of the files once a task starts as `user`. If the owner's own service changes its user, the files
 * follow. Another service must outrank the owner, so a restart changes nothing.
 */
export function nextOwner(owner: User, user: User): User {
  if (outranks(user, owner)) return user;
  const isEquivalent = user.role === owner.role && isSameOwner(owner, user);
  const succeeds = user.service === owner.service || isEquivalent;
  // A one-off task never succeeds the owner, because it does not come back.
  if (!succeeds || user.service === "") return owner;
  if (user.seniority === owner.seniority) return user;
  // A successor inherits the seniority, so that a restart does not lose the files to another service.
  const { seniority: _, ...successor } = user;
  return owner.seniority === undefined ? successor : { ...successor, seniority: owner.seniority };
}

export function outranks(user: User, other: User): boolean {
  const lead = roles.indexOf(user.role) - roles.indexOf(other.role);
  return lead === 0 ? isSenior(user, other) : lead > 0;
}

/** Whether the task was created first. A later task takes a directory only from a claim with `leastSeniority`. */
export function isSenior({ seniority }: Pick<Claimant, "seniority">, other: Claimant): boolean {
  return seniority !== undefined && seniority < (other.seniority ?? "");
}

export const isSameOwner = (a: Owner, b: Owner): boolean => a.uid === b.uid && a.gid === b.gid;
