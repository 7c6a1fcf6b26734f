// Small types of requests and answers that belong to no object.

/** A registry login in the form of `X-Registry-Auth` (base64url of this JSON). Never logged. */
export interface AuthConfig {
  readonly username?: string;
  readonly password?: string;
  readonly auth?: string;
  readonly email?: string;
  readonly serveraddress?: string;
  readonly identitytoken?: string;
  readonly registrytoken?: string;
}
