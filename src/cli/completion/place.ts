// Finds out what can come next in an unfinished command line. It uses the same tables that run the commands.
import type { Noun, Verb } from "../command.ts";
import type { CompletionSource, Flag, FlagTable } from "../flags/flag.ts";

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
export interface CandidateLookup {
  readonly offers: CompletionSource;
  /** The part that the word has already, such as `--network=`. */
  readonly before: string;
  /** Arguments that were given before. */
  readonly taken: readonly string[];
}

export type Completion = { readonly candidates: readonly Candidate[] } | CandidateLookup;

const noCompletion: Completion = { candidates: [] };

/** `words`: the words after the program's name. The last one may be incomplete. */
export function completeWords(tree: CommandTree, words: readonly string[]): Completion {
  const top = walk(tree.flags, words, true);
  if ("next" in top) return top.next;
  const [first = "", ...rest] = top.args;
  if (rest.length === 0) return { candidates: [...commandsIn(tree.nouns), ...commandsIn(tree.verbs), help] };
  if (first === "help") return completeWords({ ...tree, flags: {} }, rest);
  const noun = tree.nouns.find(({ name }) => name === first);
  return noun === undefined ? completeVerb(tree.verbs, top.args) : completeNoun(noun, rest);
}

const help: Candidate = { word: "help", about: "Help about any command" };

function completeNoun({ verbs, flags = {} }: Noun, words: readonly string[]): Completion {
  const line = walk(flags, words, true);
  if ("next" in line) return line.next;
  return line.args.length === 1 ? { candidates: commandsIn(verbs) } : completeVerb(verbs, line.args);
}

function completeVerb(verbs: readonly Verb[], [name = "", ...words]: readonly string[]): Completion {
  const verb = verbs.find((each) => each.name === name || each.aliases?.includes(name));
  if (verb === undefined) return noCompletion;
  const line = walk(verb.flags, words, verb.stopAtArgument ?? false);
  if ("next" in line) return line.next;
  const taken = line.args.slice(0, -1);
  const isOver = taken.length >= (verb.stopAtArgument === true ? 1 : (verb.args.max ?? Number.POSITIVE_INFINITY));
  const offers = taken.length === 0 ? verb.offers : (verb.laterOffers ?? verb.offers);
  return offers === undefined || isOver ? noCompletion : { offers, before: "", taken };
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
): { readonly args: readonly string[] } | { readonly next: Completion } {
  const args: string[] = [];
  for (let at = 0; at < words.length; at++) {
    const word = words[at] ?? "";
    const isLast = at === words.length - 1;
    if (word === "--" && !isLast) return { args: [...args, ...words.slice(at + 1)] };
    if (!word.startsWith("-") || (word === "-" && !isLast)) {
      if (stopsAtArgument) return { args: words.slice(at) };
      args.push(word);
    } else if (isLast) return { next: completeFlag(table, word) };
    else {
      const flag = flagWithoutValue(table, word);
      if (flag === undefined) continue;
      at++;
      if (at === words.length - 1) return { next: completeValue(flag, "") };
    }
  }
  return { args };
}

function completeFlag(table: FlagTable, word: string): Completion {
  const [, before = "", name = ""] = /^(--([^=]+)=)/.exec(word) ?? [];
  if (before !== "") return completeValue(flagNamed(table, name), before);
  const candidates = Object.entries(table).map(([each, { usage }]) => ({ word: `--${each}`, about: usage }));
  return { candidates: [...candidates, { word: "--help", about: "Print usage" }] };
}

function completeValue(flag: Flag<unknown> | undefined, before: string): Completion {
  // Only a switch has `bare`, which is its value when it is given without one.
  const offers = flag?.type.bare === undefined ? flag?.offers : { words: ["true", "false"] };
  return offers === undefined ? noCompletion : { offers, before, taken: [] };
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
