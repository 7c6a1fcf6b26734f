// A user's own registry login, which a Compose command lends to the pulls of its project. It is never stored.

export interface LentLogin {
  /** The login serves only this image's repository. */
  readonly image: string;
  /** The value of X-Registry-Auth. Secret. */
  readonly auth: string;
}

/** The time for which the leader remembers the registry login of an interrupted `compose` command. */
export const loanMs = 30_000;
