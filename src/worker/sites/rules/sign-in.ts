// The HAProxy rules for single sign-on: they ask a sign-in service about each request, as Traefik's `forwardAuth` does.
// The question goes through the proxy itself. A rule refuses every request that ../lua/sign-in.lua has not marked as
// admitted, so an error in the script keeps the site closed.

import { parseSignIn, type SignInAddress } from "../../../model/index.ts";
import { anyPunctuation, has, refuse } from "../syntax.ts";
import type { RuledSites, RulePart } from "./part.ts";
import { refuseSpelling } from "./paths.ts";
import { allowPreflight, isPreflight } from "./preflights.ts";

/** @limit Sites: cookies that a sign-in service can set when it admits a request */
const cookiesMax = 8;
/** The size of a sign-in service's refusal page; a larger one is left out. */
const refusalBytesMax = 32 * 1024;
/** For the script. `checkSeconds` is the time for each of the two questions of a check. */
export const signInSettings = { cookiesMax, refusalBytesMax, checkSeconds: 5 };
const cookieVariables = Array.from({ length: cookiesMax }, (_, at) => `sign_in_cookie_${at + 1}`);

/**
 * The host name under which the script sends a question, such as `@login.example.com/verify`. No client can send a name
 * with `@`, and an HAProxy process that does not know the address has no site for it.
 */
const questionHost = ({ name, path }: SignInAddress): string => `@${name}${path}`;
/** With this name, the node has the script check a sign-in address. */
export const checkHost = "@";

/** The headers that tell a task who has signed in, such as `Remote-User`. Those that a client sends are deleted. */
const identityHeaders =
  "^(remote-|x-authentik-|x-auth-request-|x-forwarded-(user|email|groups|preferred-username|access-token)$)";

export function signsIn({ sites, rules }: RuledSites): boolean {
  return sites.some(({ hasSignIn }) => hasSignIn) || [...rules.values()].some(({ signIn }) => signIn !== undefined);
}

/** Whether the request is a *question*: the script's own request to the sign-in service about a client's request. */
export const isQuestion = has("question");

const isOutcome = (outcome: "admitted" | "misspelled" | "preflight" | "page"): string =>
  `{ var(txn.sign_in_outcome) -m str ${outcome} }`;
const stayClosed = (text: string): string => `${refuse(503, text)} hdr cache-control no-store`;

export function signInPart(ruled: RuledSites): RulePart {
  if (!signsIn(ruled)) return {};
  const { sites, rules } = ruled;
  const guarded = [...rules.values()].flatMap(({ serviceId, signIn }) => {
    const address = parseSignIn(signIn ?? "");
    return address ? { serviceId, address } : [];
  });
  // If this node has left out the site of an address, a wildcard must not answer in its place.
  const isServed = ({ name }: SignInAddress): boolean => sites.some((site) => site.name === name);
  const addresses = guarded.map(({ address }) => address).filter(isServed);
  return {
    arrival: [
      ...["set-log-level silent", "lua.check-sign-in"].map(
        (each) => `${each} if { var(txn.host) -m str ${checkHost} }`,
      ),
      // A question gets the real name of the sign-in site, and is then routed like any other request.
      "set-var(txn.question) var(txn.host),map_str(questions.map)",
      `set-var(txn.host) var(txn.question) if ${isQuestion}`,
    ],
    request: [
      ...["set-log-level silent", "unset-var(txn.logged)"].map((each) => `${each} if ${isQuestion}`),
      "set-var(txn.sign_in) var(txn.service),map_str(sign-in.map)",
      `del-header '${anyPunctuation(identityHeaders)}' -m reg if { var(txn.site) -m str -f sign-in.list } || ${has("sign_in")}`,
      `set-var(txn.is_preflight) bool(1) if ${has("sign_in")} ${isPreflight}`,
      `lua.sign-in if ${has("sign_in")} !${isQuestion}`,
      // Only the sign-in service knows who may use another site, so no origin gets credentials by default.
      `${allowPreflight("*")} if ${isOutcome("preflight")}`,
      `${refuseSpelling} if ${isOutcome("misspelled")}`,
      `${stayClosed("The sign-in service responded with HTML instead of a decision.")} if ${isOutcome("page")}`,
      `${stayClosed("The sign-in service is unavailable.")} if ${has("sign_in")} !${isOutcome("admitted")}`,
    ],
    response: cookieVariables.map((name) => `add-header set-cookie %[var(txn.${name})] if ${has(name)}`),
    files: {
      "sign-in.list": sites.flatMap(({ name, hasSignIn }) => (hasSignIn ? name : [])),
      "sign-in.map": guarded.map(({ serviceId, address }) => `${serviceId} ${address.text}`),
      "questions.map": [...new Set(addresses.map((address) => `${questionHost(address)} ${address.name}`))],
    },
  };
}
