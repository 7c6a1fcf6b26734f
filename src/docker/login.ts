// The swarm's logins to registries. Docker has no such object.

/** An entry of GET /skep/v1/registries. It has no credentials: some registries take a token as the user's name. */
export interface RegistryLogin {
  readonly Registry: string;
  /** Empty: a user gave the credentials. */
  readonly Helper: string;
  /** Nanoseconds between two runs of the helper. */
  readonly Refresh: number;
  readonly UpdatedAt: string;
  /** Why the last refresh failed. */
  readonly Error: string;
}
