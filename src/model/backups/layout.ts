// The repositories below a target, and what their snapshots hold. Users read them with plain restic, so all of this is
// a stored format.

/** The id of the state's record. No volume can have this name. */
export const stateId = "@state";

/** Its newest snapshot says which swarm may write to the target. */
export const claimsFolder = "claims";

/** The only file in a snapshot of the state, as `skep system backup` writes it. */
export const stateFile = "state.skep";
/** The only file in a snapshot of a dump. */
export const dumpFile = "dump";

/** The repository's folder. All are on one level, because restic's REST server allows only two. */
export function repositoryFolder(id: string): string {
  return id === stateId ? "state" : `volume-${id}`;
}

/** Only such a name may become a part of a repository's address. */
export function isVolumeName(name: string): boolean {
  return /^[a-zA-Z0-9][\w.-]{0,199}$/.test(name);
}
