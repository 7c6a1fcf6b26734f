// Decides who owns the project files in a directory that several services mount. Pure.

/** The IDs on the host, which differ from a container's under `userns-remap`. */
export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** The user that a task runs as, and how it uses a directory. */
export interface User extends Owner {
  readonly service: string;
  readonly role: (typeof roles)[number];
}

/** In ascending order of the need to own the files. Root can usually write them anyway. */
const roles = ["root reader", "reader", "root writer", "job", "writer"] as const;

export function roleOf(use: { isRoot: boolean; isJob: boolean; writes: boolean }): User["role"] {
  if (!use.writes) return use.isRoot ? "root reader" : "reader";
  if (use.isRoot) return "root writer";
  return use.isJob ? "job" : "writer";
}

/** The files follow their service to a new user. Another service needs a higher role, so a restart changes nothing. */
export function nextOwner(owner: User, user: User): User {
  const lead = roles.indexOf(user.role) - roles.indexOf(owner.role);
  return user.service === owner.service || lead > 0 || (lead === 0 && isSameOwner(owner, user)) ? user : owner;
}

export const isSameOwner = (a: Owner, b: Owner): boolean => a.uid === b.uid && a.gid === b.gid;
