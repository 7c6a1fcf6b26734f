// Answers the shell's script when the tab key is pressed: one line per candidate, with its description after a tab.
import type { Client } from "../client.ts";
import type { Verb } from "../command.ts";
import type { Io } from "../io.ts";
import { fetchNames } from "./names.ts";
import { type Candidate, type CandidateLookup, type CommandTree, completeWords } from "./place.ts";

/** Printed instead of candidates: the shell then offers its own files. */
export const filesLine = ":files";

export async function complete(
  words: readonly string[],
  tree: CommandTree,
  io: Io,
  client: () => Promise<Client>,
): Promise<void> {
  const verbs = await Promise.all(tree.verbs.map((verb) => withFlags(verb, words, io)));
  const next = completeWords({ ...tree, verbs }, words);
  const candidates = "candidates" in next ? next.candidates : await lookUpCandidates(next, client, io);
  const lines = candidates === "files" ? [filesLine] : candidates.map(candidateLine);
  io.stdout.write(lines.map((line) => `${line}\n`).join(""));
}

/** Loads the flags of a subcommand that parses its own arguments, but only if the command line names it. */
async function withFlags(verb: Verb, words: readonly string[], io: Io): Promise<Verb> {
  return verb.rawFlags === undefined || !words.includes(verb.name) ? verb : { ...verb, flags: await verb.rawFlags(io) };
}

async function lookUpCandidates(
  { offers, before, taken }: CandidateLookup,
  client: () => Promise<Client>,
  io: Io,
): Promise<readonly Candidate[] | "files"> {
  if (offers === "files") return offers;
  const after = "after" in offers ? (offers.after ?? "") : "";
  const found =
    "words" in offers
      ? offers.words.map((word) => ({ word, about: "" }))
      : await fetchNames(offers.names, await client(), io);
  // With the suffix `=`, the argument `web=3` has taken the word `web`.
  const isTaken = (word: string): boolean => {
    if (taken.includes(word)) return true;
    return after !== "" && taken.some((each) => each.startsWith(word + after));
  };
  return found.filter(({ word }) => !isTaken(word)).map(({ word, about }) => ({ word: before + word + after, about }));
}

function candidateLine({ word, about }: Candidate): string {
  const [line = ""] = about.split("\n");
  return line === "" ? word : `${word}\t${line.replace(/\p{Cc}/gu, " ")}`;
}
