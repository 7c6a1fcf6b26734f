// Detects a misconfigured sign-in address from its responses. `judge` in sign-in-script.ts implements the same rule in
// Lua, and test/worker/sites/host/sign-in.test.ts compares the two.

export interface SignInAnswer {
  readonly status: number;
  /** By name in lower case. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
}

/** A header with one of these names, or with one of these prefixes, names the user. */
export const identity = { names: ["x-forwarded-user"], prefixes: ["remote-", "x-authentik-", "x-auth-request-"] };

/**
 * Returns why the owner of a site must correct its sign-in address, if so. `own` is the response about a stranger on that
 * site, and `foreign` the one about a stranger on a site that does not exist. A wildcard site has only the second.
 */
export function signInFault(address: string, own: SignInAnswer | undefined, foreign: SignInAnswer): string | undefined {
  const fault = (effect: string, cause: string): string =>
    `the site ${effect}, because its sign-in address ${address} ${cause}: correct skep.http.auth`;
  // A sign-in service may respond with 404 for a site that it does not know.
  if (own?.status === 404) return fault("returns 503", "responds with 404");
  const answer = own ?? foreign;
  if (!admits(answer)) return undefined;
  // If the address refuses anyone, its policy leaves this path open on purpose.
  if (!admits(foreign)) return isPage(answer) ? fault("returns 503", "responds with HTML") : undefined;
  return namesUser(answer) && !isPage(answer)
    ? fault("is open to the public", "admits everyone as a user")
    : fault("returns 503", "admits everyone");
}

export const admits = ({ status }: SignInAnswer): boolean => status < 300;

const isPage = ({ headers }: SignInAnswer): boolean => /html/i.test([headers["content-type"]].flat()[0] ?? "");

function namesUser({ headers }: SignInAnswer): boolean {
  const isIdentity = (name: string): boolean =>
    identity.names.includes(name) || identity.prefixes.some((prefix) => name.startsWith(prefix));
  return Object.entries(headers).some(([name, values]) => isIdentity(name) && [values].flat().join("") !== "");
}
