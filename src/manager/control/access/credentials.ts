// Creates, changes and revokes credentials. The store keeps the hash of a credential's public key, and no certificate.

import { millis, newId, SwarmError, wallTime } from "../../../base/index.ts";
import { AccessRole, type Credential, type Rights } from "../../../gen/skep/v1/access.ts";
import type { AccessCa } from "../../../gen/skep/v1/objects.ts";
import {
  type AccessPki,
  type CredentialRequest,
  changedRights,
  hasLostRights,
  type RightsChange,
  validateCredential,
  validateValidity,
} from "../../../model/index.ts";
import { nameKey, requireLevel, saveRevocation, type Transaction, type View } from "../../../store/index.ts";
import type { PartModules } from "../requests/write.ts";

/** @limit Access: credentials of a swarm, including expired ones */
const credentialsMax = 1_000;
/** @limit Access: different hosts in `--address` of all credentials */
const serverNamesMax = 32;

export interface CredentialsModules extends PartModules {
  /** Absent: this manager cannot sign. */
  readonly accessPki?: AccessPki;
}

export interface IssuedCredential {
  readonly credential: Credential;
  /** PEM: the client's certificate, and that of the authority. */
  readonly certificate: string;
  readonly authority: string;
}

interface CredentialChange extends RightsChange {
  /** Ends a suspension. */
  readonly resumes?: boolean;
  /** The credential expires this long from now, also if it has expired already. */
  readonly validMs?: number | undefined;
}

export class Credentials {
  readonly #modules: CredentialsModules;

  constructor(modules: CredentialsModules) {
    this.#modules = modules;
  }

  /** Signs after the commit. So a repeated request gets a second certificate for the same credential. */
  async create(requestId: string, request: CredentialRequest): Promise<IssuedCredential> {
    const { store, writes, clock, accessPki } = this.#modules;
    validateCredential(request);
    if (accessPki === undefined) throw new SwarmError("Unimplemented", "this manager cannot sign credentials");
    const keyHash = accessPki.keyHash(request.publicKey);
    const fresh = store.table("credential").size === 0 ? await accessPki.createAuthority(clock.now()) : undefined;
    const id = await writes.once(requestId, (tx) => {
      if (fresh) replaceUnusedAuthority(tx, fresh);
      return this.#insert(tx, request, keyHash);
    });
    const credential = store.table("credential").get(id);
    const authority = store.cluster?.accessCa;
    if (!credential || !authority)
      throw new SwarmError("NotFound", `credential ${request.name} was revoked in the meantime`);
    const subject = { id, name: credential.name, nowMs: clock.now(), expiresAtMs: millis(credential.expiresAt) };
    const certificate = await accessPki.issue(authority, request.publicKey, subject);
    return { credential, certificate, authority: authority.certificate };
  }

  /** The certificate stays valid, because managers read the rights and the expiry from the store. */
  async update(requestId: string, nameOrId: string, change: CredentialChange): Promise<Credential> {
    const { store, writes, clock } = this.#modules;
    const { resumes, validMs } = change;
    if (validMs !== undefined) validateValidity(validMs);
    const id = await writes.once(requestId, (tx) => {
      const credential = findCredential(tx, nameOrId);
      const rights = credential.rights && changedRights(credential.rights, change);
      if (rights) requireHonoured(tx, rights);
      const expiresAt = validMs === undefined ? credential.expiresAt : wallTime(clock.now() + validMs);
      tx.put("credential", { ...credential, rights, expiresAt, ...(resumes && { isSuspended: undefined }) });
      const losesRights = rights && credential.rights && hasLostRights(credential.rights, rights);
      // A loss of rights triggers a backup of the state, so that a restore of the swarm does not give them back.
      if (losesRights || millis(expiresAt) < millis(credential.expiresAt)) saveRevocation(tx);
      return credential.id;
    });
    return findCredential(store, id);
  }

  async revoke(requestId: string, nameOrId: string): Promise<void> {
    await this.#modules.writes.once(requestId, (tx) => {
      const { id } = findCredential(tx, nameOrId);
      tx.delete("credential", id);
      saveRevocation(tx);
      return id;
    });
  }

  /** Replaces an expired credential with the same name. */
  #insert(tx: Transaction, request: CredentialRequest, keyHash: string): string {
    const { name, rights, validMs, serverNames, creators = [] } = request;
    const { clock, random } = this.#modules;
    requireHonoured(tx, rights);
    const before = named(tx, name);
    if (before && millis(before.expiresAt) > clock.now())
      throw new SwarmError(
        "AlreadyExists",
        `credential ${before.name} already exists: revoke it, or choose another name`,
      );
    if (before) tx.delete("credential", before.id);
    if (tx.table("credential").size >= credentialsMax)
      throw new SwarmError(
        "FailedPrecondition",
        `the swarm already has the maximum of ${credentialsMax} credentials: revoke one first`,
      );
    if (new Set([...serverNamesIn(tx), ...serverNames]).size > serverNamesMax)
      throw new SwarmError(
        "FailedPrecondition",
        `all credentials together can list at most ${serverNamesMax} addresses`,
      );
    const id = newId(random);
    const expiresAt = wallTime(clock.now() + validMs);
    tx.put("credential", {
      id,
      meta: undefined,
      name,
      rights,
      expiresAt,
      keyHash,
      serverNames: [...serverNames],
      creators: [...creators],
    });
    return id;
  }
}

/** An older manager would show such a viewer every stack. @compat 0.10 */
function requireHonoured(view: View, { role, stacks, grants }: Rights): void {
  if (role === AccessRole.VIEWER && stacks.length + grants.length > 0)
    requireLevel(view, 11, "a viewer with stacks or grants");
}

/** Takes a new authority with the first credential. So revoking all credentials replaces a stolen authority. */
function replaceUnusedAuthority(tx: Transaction, accessCa: AccessCa): void {
  if (tx.cluster && tx.table("credential").size === 0) tx.put("cluster", { ...tx.cluster, accessCa });
}

export function findCredential(view: View, nameOrId: string): Credential {
  const found = view.table("credential").get(nameOrId) ?? named(view, nameOrId);
  if (found === undefined) throw new SwarmError("NotFound", `credential ${nameOrId} not found`);
  return found;
}

/** The names that credentials add to the certificates of all managers. */
export function serverNamesIn(view: View): readonly string[] {
  return [...view.table("credential").all()].flatMap(({ serverNames }) => serverNames);
}

function named(view: View, name: string): Credential | undefined {
  return [...view.table("credential").all()].find((each) => nameKey(each.name) === nameKey(name));
}
