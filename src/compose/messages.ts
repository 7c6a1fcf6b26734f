// Errors and warnings. Each starts with the file, the line and the key (Y1).
import { nearest } from "../base/index.js";
import type { Place } from "./tree.js";

export class ComposeError extends Error {
  override readonly name = "ComposeError";
}

export function refuse(place: Place, message: string): never {
  throw new ComposeError(`${placeText(place)}: ${message}`);
}

export function placeText({ file, line, key }: Place): string {
  return `${file}${line === 0 ? "" : `:${line}`}${key === "" ? "" : `: ${key}`}`;
}

export class Warnings {
  readonly #texts = new Map<string, string>();

  /** A line that many services share through an anchor gets one warning. */
  add(place: Place, message: string): void {
    const key = `${place.file}:${place.line} ${place.key.split(".").at(-1)} ${message}`;
    if (!this.#texts.has(key)) this.#texts.set(key, `${placeText(place)}: ${message}`);
  }

  get all(): readonly string[] {
    return [...this.#texts.values()];
  }
}

const shownCharactersMax = 80;
const shownNamesMax = 15;

export function quoted(text: string): string {
  return JSON.stringify(text.length > shownCharactersMax ? `${text.slice(0, shownCharactersMax)}…` : text);
}

/** A sentence to append: the most similar name, or all names if they are few. */
export function suggestion(word: string, known: readonly string[]): string {
  const [similar] = nearest(word.slice(0, shownCharactersMax).toLowerCase(), known);
  if (similar !== undefined) return ` Did you mean ${quoted(similar)}?`;
  return known.length === 0 || known.length > shownNamesMax ? "" : ` Known here: ${known.join(", ")}.`;
}
