// The values of a Compose file. Each value knows its file, line and key, also after files are merged.

export interface Place {
  readonly file: string;
  /** From 1; 0 stands for the whole file. */
  readonly line: number;
  /** `services.web.ports[0]` */
  readonly key: string;
  /** For a mapping that was merged from several files: its place in the first of them. */
  readonly base?: Place;
}

interface Placed {
  readonly place: Place;
  readonly tag?: "!reset" | "!override" | undefined;
  /** The warning to print if the deploy ignores this value. Empty: the user loses nothing, so there is no warning. */
  readonly instead?: string;
}

/** YAML gives only texts and null. The schema makes numbers and booleans where a key needs them. */
export interface Scalar extends Placed {
  readonly kind: "scalar";
  readonly value: string | number | boolean | null;
  readonly isUnquoted?: boolean;
  /** The absolute form of a path whose `value` stays as the user typed it, for printing. */
  readonly absolute?: string;
  /** For the source of a bind mount: the path before it was made absolute. */
  readonly typed?: string | undefined;
  /** If the value is the name of an environment variable: looks up the variables that apply to its Compose file. */
  readonly lookup?: (name: string) => string | undefined;
}

export interface List extends Placed {
  readonly kind: "list";
  readonly items: readonly Tree[];
}

export interface Mapping extends Placed {
  readonly kind: "mapping";
  readonly entries: ReadonlyMap<string, Tree>;
}

export type Tree = Scalar | List | Mapping;

/** Plain values; undefined leaves a key out. */
export type Plain = Scalar["value"] | readonly Plain[] | { readonly [key: string]: Plain | undefined };

export const scalar = (place: Place, value: Scalar["value"]): Scalar => ({ kind: "scalar", place, value });
export const list = (place: Place, items: readonly Tree[]): List => ({ kind: "list", place, items });

export function mapping(place: Place, entries: Iterable<readonly [string, Tree]> = []): Mapping {
  return { kind: "mapping", place, entries: new Map(entries) };
}

/** Gives all values the same place. */
export function toTree(place: Place, plain: Plain): Tree {
  if (typeof plain !== "object" || plain === null) return scalar(place, plain);
  const entries = Object.entries(plain).flatMap(([key, value]) =>
    value === undefined ? [] : [[key, toTree(place, value)] as const],
  );
  return Array.isArray(plain)
    ? list(
        place,
        entries.map(([, item]) => item),
      )
    : mapping(place, entries);
}

export function toPlain(tree: Tree): Plain {
  if (tree.kind === "scalar") return tree.value;
  if (tree.kind === "list") return tree.items.map(toPlain);
  return Object.fromEntries(entriesOf(tree).map(([key, value]) => [key, toPlain(value)]));
}

export const isNull = (tree: Tree): boolean => tree.kind === "scalar" && tree.value === null;
export const itemsOf = (tree: Tree | undefined): readonly Tree[] => (tree?.kind === "list" ? tree.items : []);

export function entriesOf(tree: Tree | undefined): readonly (readonly [string, Tree])[] {
  return tree?.kind === "mapping" ? [...tree.entries] : [];
}

export function child(tree: Tree | undefined, key: string): Tree | undefined {
  return tree?.kind === "mapping" ? tree.entries.get(key) : undefined;
}

export function scalarText(tree: Tree | undefined): string | undefined {
  return tree?.kind === "scalar" && tree.value !== null ? String(tree.value) : undefined;
}

export const textAt = (tree: Tree | undefined, key: string): string | undefined => scalarText(child(tree, key));

/** Sets keys of a mapping. Undefined deletes a key. */
export function withKeys(tree: Tree, changes: Readonly<Record<string, Tree | undefined>>): Mapping {
  const entries = new Map(entriesOf(tree));
  for (const [key, value] of Object.entries(changes)) {
    if (value === undefined) entries.delete(key);
    else entries.set(key, value);
  }
  return { ...tree, kind: "mapping", entries };
}

export function withDefaults(tree: Tree, defaults: Readonly<Record<string, Plain | undefined>>): Mapping {
  const missing = entriesOf(toTree(tree.place, defaults)).filter(([key]) => child(tree, key) === undefined);
  return withKeys(tree, Object.fromEntries(missing));
}

/** Changes each item of a list, or each value of a mapping. Undefined deletes the child. */
export function mapChildren(tree: Tree, change: (child: Tree, key: string) => Tree | undefined): Tree {
  if (tree.kind === "scalar") return tree;
  if (tree.kind === "list") return { ...tree, items: tree.items.flatMap((item, at) => change(item, `${at}`) ?? []) };
  const entries = new Map<string, Tree>();
  for (const [key, value] of tree.entries) {
    const changed = change(value, key);
    if (changed !== undefined) entries.set(key, changed);
  }
  return { ...tree, entries };
}

export function mapTexts(tree: Tree, change: (text: string, place: Place) => string): Tree {
  if (tree.kind !== "scalar") return mapChildren(tree, (each) => mapTexts(each, change));
  if (typeof tree.value !== "string") return tree;
  const value = change(tree.value, tree.place);
  return value === tree.value ? tree : { ...tree, value, isUnquoted: false };
}
