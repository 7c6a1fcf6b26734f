// Finds out what can come next in an unfinished command line. It uses the same tables that run the commands.
import type { Noun, Verb } from "../command.js";
import type { Flag, FlagTable, Offers } from "../flags/flag.js";

/** All commands and flags. */
export interface CommandTree {
  readonly flags: FlagTable;
  readonly nouns: readonly Noun[];
  readonly verbs: readonly Verb[];
}

export interface Candidate {
  readonly word: string;
  readonly about: string;
}

/** A value whose candidates must be looked up. */
export interface Wanted {
  readonly offers: Offers;
  /** The part that the word has already, such as `--network=`. */
  readonly before: string;
  /** Arguments that were given before. */
  readonly taken: readonly string[];
}

export type Next = { readonly candidates: readonly Candidate[] } | Wanted;

const nothing: Next = { candidates: [] };

/** `words`: the words after the program's name. The last one may be incomplete. */
export function nextOf(tree: CommandTree, words: readonly string[]): Next {
  const top = walk(tree.flags, words, true);
  if ("next" in top) return top.next;
  const [first = "", ...rest] = top.args;
  if (rest.length === 0) return { candidates: [...commandsIn(tree.nouns), ...commandsIn(tree.verbs), help] };
  if (first === "help") return nextOf({ ...tree, flags: {} }, rest);
  const noun = tree.nouns.find(({ name }) => name === first);
  return noun === undefined ? nextOfVerb(tree.verbs, top.args) : nextOfNoun(noun, rest);
}

const help: Candidate = { word: "help", about: "Help about any command" };

function nextOfNoun({ verbs }: Noun, words: readonly string[]): Next {
  const line = walk({}, words, true);
  if ("next" in line) return line.next;
  return line.args.length === 1 ? { candidates: commandsIn(verbs) } : nextOfVerb(verbs, line.args);
}

function nextOfVerb(verbs: readonly Verb[], [name = "", ...words]: readonly string[]): Next {
  const verb = verbs.find((each) => each.name === name || each.aliases?.includes(name));
  if (verb === undefined) return nothing;
  const line = walk(verb.flags, words, verb.stopAtArgument ?? false);
  if ("next" in line) return line.next;
  const taken = line.args.slice(0, -1);
  const isOver = taken.length >= (verb.stopAtArgument === true ? 1 : (verb.args.max ?? Number.POSITIVE_INFINITY));
  const offers = taken.length === 0 ? verb.offers : (verb.laterOffers ?? verb.offers);
  return offers === undefined || isOver ? nothing : { offers, before: "", taken };
}

function commandsIn(commands: readonly (Noun | Verb)[]): readonly Candidate[] {
  return commands.map(({ name, about }) => ({ word: name, about }));
}

/**
 * Returns the arguments, with the unfinished word as the last. If that word belongs to a flag, returns what comes next.
 */
function walk(
  table: FlagTable,
  words: readonly string[],
  stopsAtArgument: boolean,
): { readonly args: readonly string[] } | { readonly next: Next } {
  const args: string[] = [];
  for (let at = 0; at < words.length; at++) {
    const word = words[at] ?? "";
    const isLast = at === words.length - 1;
    if (word === "--" && !isLast) return { args: [...args, ...words.slice(at + 1)] };
    if (!word.startsWith("-") || (word === "-" && !isLast)) {
      if (stopsAtArgument) return { args: words.slice(at) };
      args.push(word);
    } else if (isLast) return { next: nextOfFlag(table, word) };
    else {
      const flag = flagWithoutValue(table, word);
      if (flag === undefined) continue;
      at++;
      if (at === words.length - 1) return { next: valueOf(flag, "") };
    }
  }
  return { args };
}

function nextOfFlag(table: FlagTable, word: string): Next {
  const [, before = "", name = ""] = /^(--([^=]+)=)/.exec(word) ?? [];
  if (before !== "") return valueOf(flagNamed(table, name), before);
  const flags = Object.entries(table).filter(([, { hidden }]) => hidden !== true);
  const candidates = flags.map(([each, { usage }]) => ({ word: `--${each}`, about: usage }));
  return { candidates: [...candidates, { word: "--help", about: "Print usage" }] };
}

function valueOf(flag: Flag<unknown> | undefined, before: string): Next {
  const offers = flag?.type.bare === undefined ? flag?.offers : { words: ["true", "false"] };
  return offers === undefined ? nothing : { offers, before, taken: [] };
}

/** The flag whose value is the next word: `--name`, `-n`, or `-dn` if `-d` is a switch. */
function flagWithoutValue(table: FlagTable, word: string): Flag<unknown> | undefined {
  if (word.startsWith("--")) {
    const flag = flagNamed(table, word.slice(2));
    return flag?.type.bare === undefined ? flag : undefined;
  }
  for (let at = 1; at < word.length; at++) {
    const flag = Object.values(table).find(({ short }) => short === word[at]);
    if (flag?.type.bare === undefined) return at === word.length - 1 ? flag : undefined;
  }
  return undefined;
}

function flagNamed(table: FlagTable, name: string): Flag<unknown> | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined;
}
