// Validates a request for a new API credential, and applies changes to a credential's rights. It also declares the
// certificate operations that credentials need.

import { goQuote, isAddress, listSome, SwarmError, truncate } from "../../base/index.ts";
import { AccessRole, type Rights } from "../../gen/skep/v1/access.ts";
import type { AccessCa } from "../../gen/skep/v1/objects.ts";
import { type Grant, isGranted, validateGrants } from "./confinement/grants.ts";
import { roleName } from "./roles.ts";

export interface CredentialRequest {
  readonly name: string;
  readonly rights: Rights;
  readonly validMs: number;
  /** PEM. The private key never leaves the client. */
  readonly publicKey: string;
  /** The names and addresses under which the client reaches managers, beyond their own. */
  readonly serverNames: readonly string[];
  /** From `creatorsOf`. Absent: unknown. */
  readonly creators?: readonly string[];
}

export interface AccessPki {
  createAuthority(nowMs: number): Promise<AccessCa>;
  /** Throws InvalidArgument if the text is not an accepted public key. */
  keyHash(publicKey: string): string;
  /** Resolves with the client's certificate as PEM. */
  issue(
    authority: AccessCa,
    publicKey: string,
    subject: { readonly id: string; readonly name: string; readonly nowMs: number; readonly expiresAtMs: number },
  ): Promise<string>;
}

const dayMs = 24 * 3_600_000;
/** The validity of a credential without `--expires`. */
export const credentialValidDefaultMs = 90 * 24 * 3_600_000;
const validMinMs = 1_000;
/** @limit Access: longest validity of a credential */
const credentialValidMaxMs = 3_650 * 24 * 3_600_000;
/** @limit Access: stacks of one credential */
const credentialStacksMax = 100;

/** @limit Access: creators that a credential records: the earliest, and the last */
const creatorsMax = 16;

export const suspendedCredentialText =
  "this credential was suspended when the swarm was restored: an admin can resume it with 'skep access update --resume NAME'";

const credentialName = /^[a-zA-Z0-9][\w.@-]{0,62}$/;
/** A stack's name, or a pattern for previews such as `shop-pr-*`. */
const stackName = /^[a-zA-Z0-9](?:[\w.-]{0,62}|[\w-]{0,60}-\*)$/;
const hostName = /^(?=.{1,253}$)\w([\w-]{0,61}\w)?(\.\w([\w-]{0,61}\w)?)*$/;

export function validateCredential({ name, rights, validMs, serverNames }: CredentialRequest): void {
  if (!credentialName.test(name))
    throw invalid("Name must start with a letter or digit, and have at most 63 letters, digits and . _ - @");
  validateValidity(validMs);
  validateRights(rights);
  const wrong = serverNames.find((each) => !isServerName(each));
  if (wrong !== undefined) throw invalid(`${goQuote(wrong)} is not a host name or an IP address`);
}

export function validateValidity(validMs: number): void {
  if (!(validMs >= validMinMs && validMs <= credentialValidMaxMs))
    throw invalid(`a credential's expiry must be between 1s and ${credentialValidMaxMs / dayMs}d`);
}

/**
 * The chain of creators of a credential that `user` makes: those of the user's own credential, and then the user. It is
 * copied into each credential, so revoking one in the middle hides none of the others.
 */
export function creatorsOf(user: string, usersCreators: readonly string[] = []): readonly string[] {
  return [...usersCreators.filter((each) => each !== user).slice(0, creatorsMax - 1), user];
}

/** Whether a certificate can hold the text as the name of its server. */
export function isServerName(text: string): boolean {
  return isAddress(text) ? !text.includes("%") : hostName.test(text) && !/^[\d.]+$/.test(text);
}

export interface RightsChange {
  readonly addGrants: readonly string[];
  readonly removeGrants: readonly string[];
  readonly addStacks: readonly string[];
  readonly removeStacks: readonly string[];
}

/**
 * Refuses the removal of a right that the credential lacks, because a typing error would leave the real right in place.
 * It also refuses the removal of a grant that a wider grant includes, unless the change adds the wider one.
 */
export function changedRights(rights: Rights, change: RightsChange): Rights {
  const changed = (noun: string, had: readonly string[], add: readonly string[], remove: readonly string[]) => {
    const unknown = remove.find((each) => !had.includes(each));
    if (unknown !== undefined)
      throw invalid(
        `the credential has no ${noun} ${goQuote(truncate(unknown, 80))}: it has ${listSome(had, 10) || "none"}`,
      );
    const both = remove.find((each) => add.includes(each));
    if (both !== undefined) throw invalid(`the ${noun} ${goQuote(both)} is both added and removed`);
    return [...new Set([...had.filter((each) => !remove.includes(each)), ...add])];
  };
  const grants = changed("grant", rights.grants, change.addGrants, change.removeGrants);
  const unnamed = grants.filter((each) => !change.addGrants.includes(each));
  for (const grant of change.removeGrants) {
    const wider = unnamed.find((each) => isGranted([each], grant as Grant));
    if (wider !== undefined)
      throw invalid(
        `the credential would keep ${goQuote(grant)} through ${goQuote(wider)}: remove that grant too, or add it again to keep it`,
      );
  }
  const stacks = changed("stack", rights.stacks, change.addStacks, change.removeStacks);
  if (stacks.length === 0 && rights.stacks.length > 0)
    throw invalid(
      `a ${roleName(rights.role)} without stacks would have access to all stacks: keep at least one stack, or revoke the credential`,
    );
  const after = { ...rights, grants, stacks };
  validateRights(after);
  return after;
}

/** Whether a credential has lost a grant or a stack. */
export function hasLostRights(before: Rights, after: Rights): boolean {
  const isKept = (stack: string): boolean => after.stacks.length === 0 || after.stacks.includes(stack);
  const losesStack = before.stacks.length === 0 ? after.stacks.length > 0 : !before.stacks.every(isKept);
  return losesStack || before.grants.some((grant) => !after.grants.includes(grant));
}

function validateRights({ role, stacks, grants }: Rights): void {
  if (role === AccessRole.ADMIN && stacks.length + grants.length > 0)
    throw invalid("an admin has all rights, so it can have neither stacks nor grants");
  // `logs` is the only grant of a viewer, and only a viewer can have it.
  const misplaced = grants.find((grant) => (grant === "logs") !== (role === AccessRole.VIEWER));
  if (misplaced === "logs") throw invalid("only a viewer needs the grant logs: a deployer reads its stacks' logs");
  if (misplaced !== undefined)
    throw invalid(`only a deployer can have the grant ${goQuote(truncate(misplaced, 80))}: a viewer can have logs`);
  if (stacks.length > credentialStacksMax) throw invalid(`a credential can have at most ${credentialStacksMax} stacks`);
  const wrong = stacks.find((each) => !stackName.test(each));
  if (wrong !== undefined)
    throw invalid(`${goQuote(wrong)} is neither a stack name nor a preview pattern such as "shop-pr-*"`);
  validateGrants(grants);
}

function invalid(message: string): SwarmError {
  return new SwarmError("InvalidArgument", message);
}
