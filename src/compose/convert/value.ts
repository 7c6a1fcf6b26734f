// Reads a merged file, and remembers which keys were read. Every other key becomes a warning (Y2).
import { type Defined, definedFields, parseBytes, parseDuration, parseNanoCpus } from "../../base/index.ts";
import { type Kind, quoted, refuse, suggestion, type Warnings } from "../messages.ts";
import { child, entriesOf, itemsOf, type Place, scalarText, type Tree } from "../tree.ts";

interface IgnoredValue {
  readonly path: readonly string[];
  readonly value: Value;
  readonly instead: string;
}

/** A value that the schema has checked. It may be absent. */
export class Value {
  readonly tree: Tree | undefined;
  readonly place: Place;
  readonly #warnings: Warnings;
  readonly #read = new Map<string, Value>();
  /** It was accepted or ignored as a whole, so its unread keys get no warning. */
  #isSettled = false;
  /** For an ignored value: what happens instead, in the words of its warning. */
  #instead: string | undefined;

  constructor(tree: Tree | undefined, parent: Place, warnings: Warnings) {
    this.tree = tree;
    this.place = tree?.place ?? parent;
    this.#warnings = warnings;
  }

  /** Also marks the key as read. */
  at(key: string): Value {
    return this.#child(key, child(this.tree, key));
  }

  get items(): readonly Value[] {
    return itemsOf(this.tree).map((item, at) => this.#child(`${at}`, item));
  }

  get entries(): readonly (readonly [string, Value])[] {
    return entriesOf(this.tree).map(([key]) => [key, this.at(key)]);
  }

  get exists(): boolean {
    return this.tree !== undefined;
  }

  /** An empty text counts as absent. */
  get text(): string | undefined {
    return scalarText(this.tree) || undefined;
  }

  get texts(): readonly string[] | undefined {
    return this.tree && itemsOf(this.tree).map((item) => scalarText(item) ?? "");
  }

  get record(): Readonly<Record<string, string>> | undefined {
    return this.tree && Object.fromEntries(this.entries.map(([key, value]) => [key, value.text ?? ""]));
  }

  get flag(): boolean | undefined {
    return this.#as((text) => text === "true");
  }

  get number(): number | undefined {
    return this.#as(Number);
  }

  get nanoseconds(): number | undefined {
    return this.#as(parseDuration);
  }

  get bytes(): number | undefined {
    return this.#as((text) => (text === "-1" ? -1 : parseBytes(text)));
  }

  get nanoCpus(): number | undefined {
    return this.#as(parseNanoCpus);
  }

  get fileMode(): number | undefined {
    return this.#as((text) => Number.parseInt(text, 8));
  }

  /** For a key whose words the schema lists. */
  word<Word extends string>(): Word | undefined {
    return this.text as Word | undefined;
  }

  /** For two keys with one meaning. This key wins. */
  or(other: Value): Value {
    if (!this.exists) return other;
    if (other.text !== this.text) other.ignore(`${this.place.key} applies`, "two keys");
    return this;
  }

  /** The top-level network, volume, secret, config or service that `user` names. */
  definition(kind: string, key: string, user: Value): Value {
    const found = this.at(`${kind}s`).at(key);
    if (found.exists) return found;
    const known = entriesOf(child(this.tree, `${kind}s`)).map(([name]) => name);
    return user.refuse(
      `undefined ${kind} ${quoted(key)}. Add it to the top-level "${kind}s".${suggestion(key, known)}`,
    );
  }

  refuse(message: string): never {
    return refuse(this.place, message);
  }

  /** `kind`: joins messages whose words vary into one line. The line lists their keys, or their subjects. */
  warn(message: string, kind?: string | Kind): void {
    const varying = typeof kind === "string" ? { kind, subject: this.place.key } : kind;
    if (this.exists) this.#warnings.add(this.place, message, varying);
  }

  /** Accepts the value with a warning that it has no effect. An empty reason gives no warning. */
  ignore(instead: string, kind?: string): undefined {
    if (!this.#isSettled && instead !== "") {
      this.#instead = instead;
      this.warn(`ignored: ${instead}`, kind);
    }
    this.accept();
  }

  /** Gives no warning for this value and its keys. */
  accept(): undefined {
    this.#isSettled = true;
  }

  /** Gives the reason for the keys of this mapping that were not read. */
  ignoreRest(instead: string, kind?: string): void {
    for (const [key, tree] of entriesOf(this.tree)) {
      if (!this.#read.has(key) && !key.startsWith("x-"))
        this.at(key).ignore(tree.instead ?? instead, tree.instead ? undefined : kind);
    }
  }

  warnOfUnread(): void {
    if (this.#isSettled) return;
    this.ignoreRest("it has no effect in combination with the other keys here");
    for (const value of this.#read.values()) value.warnOfUnread();
  }

  /** The values at or below this one that were ignored with a warning. */
  ignored(path: readonly string[] = []): readonly IgnoredValue[] {
    if (this.#instead !== undefined) return [{ path, value: this, instead: this.#instead }];
    return [...this.#read].flatMap(([key, value]) => value.ignored([...path, key]));
  }

  #child(key: string, tree: Tree | undefined): Value {
    const value = this.#read.get(key) ?? new Value(tree, this.place, this.#warnings);
    if (tree !== undefined) this.#read.set(key, value);
    return value;
  }

  #as<T>(parse: (text: string) => T): T | undefined {
    return this.text === undefined ? undefined : parse(this.text);
  }
}

/** As `definedFields`, but undefined if no field is left. */
export function definedFieldsIfAny<const T extends object>(fields: T): Defined<T> | undefined {
  return Object.values(fields).some((value) => value !== undefined) ? definedFields(fields) : undefined;
}

/** Lists have the order of the Docker CLI. Another order would replace the tasks of a stack that it deployed. */
export function sortedBy<T>(items: readonly T[], keyOf: (item: T) => string | number): T[] {
  return items.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : keyOf(a) > keyOf(b) ? 1 : 0));
}
