// Asks for a password. A bcrypt hash blocks its thread for up to a quarter of a second. So a request with an unknown
// login enters the frontend again through the socket `checker`, whose thread serves nothing else. Tables then remember
// the result until the next reload.

import type { ProxySite } from "../../../gen/skep/v1/sites.ts";
import { isWildcard, parsePasswords } from "../../../model/index.ts";
import { has, refuse, section } from "../syntax.ts";
import { isServiceIn, type RuledSites, type RulePart } from "./part.ts";
import { allowPreflight, isPreflight } from "./preflights.ts";

/** @limit Sites: different wrong passwords that one address may try in a minute, for one service on one node */
const guessesMax = 10;
/** @limit Sites: the same for all addresses together, at bcrypt cost 10; each increment of the cost halves it */
const allGuessesMax = 200;

export const checker = "checker";
const inChecker = `{ so_name -m str ${checker} }`;

/** A request with this login and no site gets 204 from the checker, if the host's C library knows bcrypt. */
export const trialLogin = "trial:trial";
const trialHash = "$2y$04$P9R0vfNKCQj8q7Em8k748uNwbXHZmkW5DDYzuL.jkZJMZGs9XlHTm";
export const trialRule = `return status 204 if ${inChecker} !${has("host")} { http_auth(trial) }`;

export function passwordPart({ sites, rules }: RuledSites): RulePart {
  const guarded = [...rules.values()].filter(({ passwords }) => passwords !== undefined);
  if (guarded.length === 0) return {};
  const lists = [...Map.groupBy(guarded, ({ passwords = "" }) => passwords)].map(([text, services], at) => {
    const parsed = parsePasswords(text);
    const users = typeof parsed === "string" ? [] : parsed;
    const guesses = allGuessesMax * 2 ** (10 - Math.max(4, ...users.map(({ cost }) => cost)));
    return { name: `users${at}`, users, guesses, ids: services.map(({ serviceId }) => serviceId) };
  });
  const isAsked = isServiceIn("passwords.list");
  const ask = `${refuse(401, "This site needs a password.")} hdr www-authenticate 'Basic realm="Restricted", charset="UTF-8"'`;
  const tooMany = `${refuse(429, "Too many wrong passwords. Try again in a minute.")} hdr retry-after 60`;
  const isNew = has("is_new");
  const isWrong = `${has("is_new")} !${has("is_right")}`;
  const table = (name: string, options: string) =>
    section(`backend ${name}`, [`stick-table type string len 128 size 10k ${options}`]);
  return {
    request: [
      // A browser sends no password with a CORS preflight, so the proxy responds to that itself.
      `set-var(txn.is_preflight) bool(1) if ${isPreflight} ${isAsked}`,
      ...lists.map(
        ({ name }) =>
          `${allowPreflight("%[req.fhdr(origin)]")} hdr access-control-allow-credentials true if ${has("is_preflight")} ${isServiceIn(`${name}.list`)} { req.fhdr(origin) -m str -f ${name}-origins.list }`,
      ),
      `${allowPreflight("*")} if ${has("is_preflight")}`,
      // An application's own token is no guess of the password.
      `set-var(txn.login) req.fhdr(authorization,1),sha2,base64,concat(,txn.service) if ${isAsked} { req.fhdr(authorization,1) -m beg -i 'basic ' }`,
      `${ask} if ${isAsked} !${has("login")} || { var(txn.login),in_table(wrong_logins) }`,
      `set-var(txn.is_new) bool(1) if ${has("login")} !{ var(txn.login),in_table(right_logins) }`,
      // A login that neither table knows goes to the checker's thread, which runs the remaining rules.
      ...["set-log-level silent", `set-var(txn.backend) str(${checker})`, "allow"].map(
        (each) => `${each} if ${isNew} !${inChecker}`,
      ),
      // Counter 1 has the wrong guesses of this client (an IPv4 address or an IPv6 /64), and counter 2 those of all.
      `track-sc1 var(txn.client),ipmask(32,64),concat(,txn.service) table guesses if ${isNew}`,
      `track-sc2 var(txn.service) table guesses if ${isNew}`,
      `${tooMany} if ${isNew} { sc1_gpc0_rate ge ${guessesMax} }`,
      ...lists.flatMap(({ name, guesses }) => [
        `${tooMany} if ${isNew} ${isServiceIn(`${name}.list`)} { sc2_gpc0_rate ge ${guesses} }`,
        `set-var(txn.is_right) bool(1) if ${isNew} ${isServiceIn(`${name}.list`)} { http_auth(${name}) }`,
      ]),
      `track-sc0 var(txn.login) table right_logins if ${has("is_right")}`,
      ...["track-sc0 var(txn.login) table wrong_logins", "sc-inc-gpc0(1)", "sc-inc-gpc0(2)", ask].map(
        (each) => `${each} if ${isWrong}`,
      ),
      `del-header authorization if ${has("login")}`,
    ],
    sections: [
      ...table("right_logins", "expire 24h"),
      ...table("wrong_logins", "expire 1h"),
      ...table("guesses", "expire 2m store gpc0_rate(1m)"),
      ...[{ name: "trial", users: [{ name: "trial", hash: trialHash }] }, ...lists].flatMap(({ name, users }) =>
        section(
          `userlist ${name}`,
          users.map((user) => `user '${user.name}' password '${user.hash}'`),
        ),
      ),
    ],
    files: {
      "passwords.list": lists.flatMap(({ ids }) => ids),
      ...Object.fromEntries(lists.map(({ name, ids }) => [`${name}.list`, ids])),
      ...Object.fromEntries(lists.map(({ name, ids }) => [`${name}-origins.list`, originsOf(sites, ids)])),
    },
  };
}

/** Returns the origins whose every page is behind the same passwords. Their scripts may use a saved login. */
function originsOf(sites: readonly ProxySite[], serviceIds: readonly string[]): readonly string[] {
  const ids = new Set(serviceIds);
  return sites.flatMap(({ name, routes }) =>
    !isWildcard(name) && routes.every(({ serviceId }) => ids.has(serviceId))
      ? [...new Set(routes.map(({ isPlain }) => `${isPlain ? "http" : "https"}://${name}`))]
      : [],
  );
}
