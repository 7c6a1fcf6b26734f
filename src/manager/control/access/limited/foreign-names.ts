// Hides the names of other stacks' objects in a text that was made from the whole swarm, such as the refusal of a port:
//
//   port '80' is already in use by service '[hidden by role]'
//
// A word stays if the caller has sent it or has it in a spec, so that the answer confirms no guess and keeps the
// caller's own values.

import { hiddenValue, parseCopyName, payloadKinds, payloadName, siteClaimsOf } from "../../../../model/index.ts";
import { allSpecsOf, derived, type View } from "../../../../store/index.ts";
import { stacksIn } from "./sight.ts";

/** A name, a domain or a path, with the noun before it. In JSON, a word may follow an escaped line break. */
const word = /(\\n|\b(?:stack|project|service|network|secret|config|volume)s? (?:'|\\")?)?([\w/*](?:[\w./*-]*\w)?)/gi;

/**
 * `json`: the response. `whole`: the swarm. `limited`: the part that the caller may see. `sent`: the request's text.
 */
export function withoutForeignNames(json: string, whole: View, limited: View, sent: () => string): string {
  const all = namesIn(whole);
  const own = namesIn(limited);
  let known: ReadonlySet<string> | undefined;
  const isKnown = (name: string): boolean => (known ??= wordsOf(sent())).has(name) || ownWords(limited).has(name);
  return json.replace(word, (match, noun: string | undefined, text: string) => {
    const name = all.has(text) ? text : ownerOf(text);
    if (!all.has(name) || own.has(name) || isKnown(name)) return match;
    // A stack may be called `data` or `80`, which is a name only after its noun. Only a real noun has a space:
    // the first group also matches a `\n`.
    const isPlainWord = /^([a-z]+|[\d.e-]+)$/i.test(text) && !noun?.includes(" ");
    return isPlainWord ? match : `${noun ?? ""}${hiddenValue}`;
  });
}

/**
 * The object behind a derived name: `db` for the copy `db.skep-aside-1`, `web` for the container `web.1.TASKID`, and
 * `example.com` for the route `example.com/api`.
 */
function ownerOf(text: string): string {
  const [, service, site] = /^([^.]+)\.\w+\.[a-z0-9]{25}$|^([^/]+\.[^/]+)\//.exec(text) ?? [];
  return parseCopyName(text)?.volume ?? service ?? site ?? text;
}

const namesIn = derived((view): ReadonlySet<string> => {
  const named = (["service", "network", "tombstone"] as const).flatMap((table) => [...view.table(table).all()]);
  return new Set([
    ...stacksIn(view),
    ...named.flatMap(({ id, name }) => [id, name]),
    ...payloadKinds.flatMap((kind) => [...view.table(kind).all()].flatMap((row) => [row.id, payloadName(row)])),
    ...[...view.table("volume").all()].map(({ id }) => id),
    ...[...view.table("image").all()].map(({ id }) => id.replace(/.*:/, "")),
    ...allSpecsOf(view).flatMap((spec) => siteClaimsOf(spec).map(({ name }) => name)),
  ]);
});

const ownWords = derived((view) => wordsOf(JSON.stringify([...view.table("revision").all()].map(({ spec }) => spec))));

/** The words of a text, and their parts: `a.com/api` also gives `a.com`, `a`, `com` and `api`. */
function wordsOf(text: string): ReadonlySet<string> {
  return new Set(
    [/[\w/*](?:[\w./*-]*\w)?/g, /[\w*](?:[\w.*-]*\w)?/g, /[\w-]+/g].flatMap((each) => text.match(each) ?? []),
  );
}
