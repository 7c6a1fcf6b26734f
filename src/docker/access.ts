// The JSON of /skep/v1/access. Docker has no such objects.

export interface AccessRights {
  /** `viewer`, `deployer` or `admin`. */
  readonly Role: string;
  /** The stacks that a deployer manages. Empty: all. */
  readonly Stacks: readonly string[];
  readonly Grants: readonly string[];
}

export interface AccessCredential extends AccessRights {
  readonly ID: string;
  readonly Name: string;
  readonly CreatedAt: string;
  /** Its creator comes last, after those who created the creator's credential. Absent: it was stored below format 10. */
  readonly CreatedBy?: readonly string[];
  readonly ExpiresAt: string;
  /** By the manager's clock. */
  readonly Expired: boolean;
  /** A restore could not tell whether it was revoked after the backup. It is refused until an admin resumes it. */
  readonly Suspended?: true;
}

export interface CredentialUpdate {
  readonly AddGrants?: readonly string[] | undefined;
  readonly RemoveGrants?: readonly string[] | undefined;
  readonly AddStacks?: readonly string[] | undefined;
  readonly RemoveStacks?: readonly string[] | undefined;
  /** In nanoseconds from now. */
  readonly ExpiresIn?: number | undefined;
  /** Ends a suspension. */
  readonly Resume?: boolean | undefined;
}

export interface CreatedCredential extends AccessCredential {
  /** PEM: the client's certificate, and the authority that signs the managers' certificates. */
  readonly Certificate: string;
  readonly CACertificate: string;
  /** `tcp://host:port` of the managers, or of the requested addresses. */
  readonly Hosts: readonly string[];
}

/** A caller as the swarm sees it. */
export interface Identity extends AccessRights {
  /** The name of the credential, certificate or task. Empty for a socket and for plain TCP. */
  readonly Name: string;
  readonly Kind: "socket" | "tcp" | "certificate" | "credential" | "task" | "none";
  /** Only for a credential. */
  readonly ExpiresAt?: string;
}
