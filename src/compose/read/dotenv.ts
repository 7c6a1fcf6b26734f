// Reads `.env` and the files of `env_file`. An error never quotes a line, because values may be secret.
import { decodeLeniently, hasInvalidBytes, invalidBytesText } from "../../base/index.ts";
import { refuse } from "../messages.ts";
import type { Place } from "../tree.ts";
import type { Files } from "./files.ts";
import { interpolate, type Variables } from "./interpolate.ts";

export interface DotenvValue {
  readonly text: string;
  readonly place: Place;
}

/** As for Compose, a comment or an unused value may be in an old code page. So read each value with `usedText`. */
export function readDotenvText(files: Files, path: string, from: Place | undefined): Promise<string> {
  return files.text(path, from, decodeLeniently);
}

/** Refuses a value with invalid bytes. Compose would replace them, and so change what the user wrote. */
export function usedText({ text, place }: DotenvValue): string {
  return hasInvalidBytes(text) ? refuse(place, `the value ${invalidBytesText}`) : text;
}

/** `isRaw`: quotes, `#` and `$` are part of the value, as for `docker run --env-file`. */
export function parseDotenv(text: string, file: string, outer: Variables, isRaw = false): Map<string, DotenvValue> {
  const values = new Map<string, DotenvValue>();
  const variables = { ...outer, lookup: (name: string) => outer.lookup(name) ?? values.get(name)?.text };
  const lines = text.split(/\r?\n/).entries();
  for (const [at, line] of lines) {
    if (/^\s*(#|$)/.test(line)) continue;
    // Matches `NAME=value`, `NAME: value` and a bare `NAME`, each with an optional `export`.
    const [, key = "", rest] = /^(?:export\s+)?([\p{L}\p{N}_.[\]/-]+)\s*(?:[=:](.*))?$/su.exec(line.trimStart()) ?? [];
    const place = { file, line: at + 1, key };
    if (key === "" && hasInvalidBytes(line.replace(/[=:].*/s, ""))) refuse(place, `the name ${invalidBytesText}`);
    if (key === "") refuse(place, "must be NAME=value, with a name of letters, digits and _ . -");
    // Counts the line against the limit on a project's size.
    outer.budget.spend(place, 0);
    // A bare `NAME` takes its value from the environment, and is left out if that has none.
    const value = rest === undefined ? outer.lookup(key) : isRaw ? rest : parseValue(rest, lines, place, variables);
    if (value !== undefined) values.set(key, { text: value, place });
  }
  return values;
}

type Lines = Iterator<readonly [number, string], undefined>;

const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", $: "$$", '"': '"', "\\": "\\" };

function parseValue(rest: string, lines: Lines, place: Place, variables: Variables): string {
  const text = rest.trimStart();
  const quote = text.charAt(0);
  if (quote !== '"' && quote !== "'") return interpolate(rest.replace(/\s#.*/s, "").trim(), place, variables);
  const inner = untilQuote(text.slice(1), quote, lines, place);
  if (quote === "'") return inner.replaceAll("\\'", "'");
  return interpolate(
    inner.replace(/\\(.)/g, (all, letter: string) => escapes[letter] ?? all),
    place,
    variables,
  );
}

/** Takes more lines until the quote closes. */
function untilQuote(first: string, quote: string, lines: Lines, place: Place): string {
  let before = "";
  for (let line: string | undefined = first; line !== undefined; line = lines.next().value?.[1]) {
    for (let at = 0; at < line.length; at += line[at] === "\\" ? 2 : 1) {
      if (line[at] !== quote) continue;
      if (/^\s*(#|$)/.test(line.slice(at + 1))) return before + line.slice(0, at);
      refuse(place, `unexpected text after the closing quote. Write \\${quote} for a quote within the value.`);
    }
    before += `${line}\n`;
  }
  return refuse(place, `the closing quote ${quote} is missing`);
}
