// The parts of the schema. A shape checks a value, turns its short forms into the long form, and merges two long forms.
import { quoted, refuse, suggestion } from "../messages.ts";
import type { Variables } from "../read/interpolate.ts";
import {
  child,
  entriesOf,
  isNull,
  itemsOf,
  list,
  mapChildren,
  mapping,
  type Place,
  type Plain,
  scalarText,
  type Tree,
  toPlain,
  toTree,
} from "../tree.ts";

export interface Context extends Variables {
  /** Relative paths start here. */
  readonly directory: string;
  /** If false, a text with `$` stays unchecked. */
  readonly interpolates: boolean;
  /** Whether `8000-8999` expands to only its two ends. That is faster, and enough to compare two parses of a file. */
  readonly shortensRanges?: boolean | undefined;
}

export interface Shape {
  readonly expand: (tree: Tree, context: Context) => Tree;
  /** Absent: the later value replaces the earlier value. */
  readonly merge?: (base: Tree, over: Tree) => Tree;
  /** Whether an empty text, as from `${NAME:-}`, counts as absent. */
  readonly mayBeEmpty?: boolean;
  readonly outline?: Outline | undefined;
}

/** What the generated documentation of Compose keys says about a shape. */
export interface Outline {
  /** The accepted values, in words. */
  readonly values?: string;
  /** The shapes inside. `[]` stands for the items of a list, and `NAME` for keys that the user chooses. */
  readonly keys?: Readonly<Record<string, Shape>>;
  /** The key never has an effect. The text says what happens instead. */
  readonly ignored?: string;
}

export function expand(shape: Shape, tree: Tree, context: Context): Tree {
  if (tree.tag === "!reset") return { ...toTree(tree.place, null), tag: tree.tag };
  if (!context.interpolates && scalarText(tree)?.includes("$")) return tree;
  const long = shape.expand(tree, context);
  return tree.tag === undefined ? long : { ...long, tag: tree.tag };
}

export function merge(shape: Shape, base: Tree | undefined, over: Tree): Tree {
  // The later file's value wins outright if the types differ, if it is a scalar, or if it has `!override` or `!reset`.
  if (base?.kind !== over.kind || over.kind === "scalar" || over.tag !== undefined) return over;
  return shape.merge?.(base, over) ?? over;
}

/** Deletes the values with `!reset`. They stay until the last merge, because they hide every earlier value. */
export function withoutTags(tree: Tree): Tree {
  if (!hasTags(tree)) return tree;
  return mapChildren({ ...tree, tag: undefined }, (each) => (each.tag === "!reset" ? undefined : withoutTags(each)));
}

function hasTags(tree: Tree): boolean {
  if (tree.tag !== undefined) return true;
  if (tree.kind === "scalar") return false;
  for (const each of tree.kind === "list" ? tree.items : tree.entries.values()) if (hasTags(each)) return true;
  return false;
}

export function refuseValue(tree: Tree, wanted: string): never {
  const text = scalarText(tree);
  const found = tree.kind !== "scalar" ? `a ${tree.kind}` : text ? quoted(text) : "empty";
  return refuse(tree.place, `must be ${wanted}, not ${found}`);
}

/** For extensions, and for the inside of keys that Skep ignores. */
export const anything: Shape = {
  expand: (tree, context) => {
    if (tree.kind !== "scalar") return mapChildren(tree, (each) => expand(anything, each, context));
    // The YAML reader returns every scalar as a string, so unquoted booleans and integers get their type back here.
    const text = tree.isUnquoted ? String(tree.value) : "";
    return /^(true|false|0|[1-9]\d{0,14})$/.test(text) ? toTree(tree.place, JSON.parse(text) as Plain) : tree;
  },
  merge: (base, over) => (over.kind === "mapping" ? mergeKeys(base, over, () => anything) : over),
};

interface StructOptions {
  readonly required?: readonly string[];
  /** Whether unknown keys are accepted. */
  readonly isOpen?: boolean;
}

/** A mapping with fixed keys. A key without a value counts as absent. */
export function struct(fields: Readonly<Record<string, Shape>>, { required = [], isOpen }: StructOptions = {}): Shape {
  const shapes = new Map(Object.entries(fields));
  const shapeOf = (key: string): Shape => shapes.get(key) ?? anything;
  return {
    expand: (tree, context) => {
      const long = mapChildren(asMapping(tree), (value, key) => {
        if (!shapes.has(key) && !isOpen && !key.startsWith("x-"))
          refuse(value.place, unknownKey(key, [...shapes.keys()]));
        const isAbsent = isNull(value) || (shapeOf(key).mayBeEmpty && scalarText(value) === "");
        return isAbsent && value.tag !== "!reset" ? undefined : expand(shapeOf(key), value, context);
      });
      const missing = required.find((key) => child(long, key) === undefined || child(long, key)?.tag === "!reset");
      return missing === undefined ? long : refuse(tree.place, `needs the key ${quoted(missing)}`);
    },
    merge: (base, over) => mergeKeys(base, over, shapeOf),
    outline: { values: "a mapping", keys: fields },
  };
}

function unknownKey(key: string, known: readonly string[]): string {
  if (/[\u00a0\u200b\ufeff]/.test(key))
    return "unknown key. It has an invisible character: retype the line with plain spaces.";
  return `unknown key.${suggestion(key, known) || ' Check its indentation. Extension keys must start with "x-".'}`;
}

/** A mapping whose keys the user chooses. */
export function mapOf(shape: Shape): Shape {
  return {
    expand: (tree, context) => mapChildren(asMapping(tree), (value) => expand(shape, value, context)),
    merge: (base, over) => mergeKeys(base, over, () => shape),
    outline: { values: "a mapping", keys: { NAME: shape } },
  };
}

/** Does not quote a text, because a misplaced secret looks like this. */
function asMapping(tree: Tree): Tree {
  if (tree.kind === "mapping") return tree;
  if (isNull(tree)) return mapping(tree.place);
  return refuse(
    tree.place,
    `must be a mapping with lines of "key: value", not a ${tree.kind === "list" ? "list" : "text"}`,
  );
}

function mergeKeys(base: Tree, over: Tree, shapeOf: (key: string) => Shape): Tree {
  const entries = new Map(entriesOf(base));
  for (const [key, value] of entriesOf(over)) entries.set(key, merge(shapeOf(key), entries.get(key), value));
  // The merged mapping remembers the first file that had it, so that a message can point to both files.
  const first = base.place.base ?? base.place;
  const place = first.file === over.place.file ? over.place : { ...over.place, base: first };
  return { ...over, kind: "mapping", entries, place };
}

/**
 * A list in which a later item overrides an earlier item with the same identity. A single text stands for a list of
 * one. An item may expand to several items, as a range of ports does.
 */
export function setOf(shape: Shape, identity?: (item: Tree) => string | undefined): Shape {
  const idOf = (item: Tree): string => identity?.(item) ?? JSON.stringify(toPlain(item));
  return {
    expand: (tree, context) => {
      if (tree.kind === "mapping") refuseValue(tree, 'a list with lines of "- item"');
      const given = (tree.kind === "list" ? tree.items : [tree]).filter((item) => scalarText(item) !== "");
      const items = new Map<string, Tree>();
      for (const long of given.map((item) => expand(shape, item, context))) {
        for (const item of long.kind === "list" ? long.items : [long]) setLast(items, idOf(item), item, context);
      }
      return list(tree.place, [...items.values()]);
    },
    merge: (base, over) => {
      const items = new Map(itemsOf(base).map((item) => [idOf(item), item]));
      for (const item of itemsOf(over)) items.set(idOf(item), merge(shape, items.get(idOf(item)), item));
      return { ...over, kind: "list", items: [...items.values()] };
    },
    outline: { values: "a list", keys: { "[]": shape } },
  };
}

/** Warns if the value replaces a different value of the same list. */
export function setLast(values: Map<string, Tree>, key: string, value: Tree, { warnings }: Context): void {
  const earlier = values.get(key);
  if (earlier !== undefined && JSON.stringify(toPlain(earlier)) !== JSON.stringify(toPlain(value))) {
    warnings.add(value.place, `overrides line ${earlier.place.line}, which also sets ${quoted(key)}`, {
      kind: "set twice",
      subject: value.place.key,
    });
  }
  values.set(key, value);
}

/** Rewrites a value before the shape sees it. */
export function preprocessed(shape: Shape, prepare: Shape["expand"]): Shape {
  return { ...shape, expand: (tree, context) => shape.expand(prepare(tree, context), context) };
}

/** Accepts a text as the short form of the shape. */
export function orText(shape: Shape, longForm: (text: string, place: Place, context: Context) => Plain): Shape {
  const values = `${shape.outline?.values}, or a string in the short syntax`;
  return preprocessed(accepting(values, shape), (tree, context) => {
    const text = scalarText(tree);
    return text === undefined ? tree : toTree(tree.place, longForm(text, tree.place, context));
  });
}

/** A later file replaces the value as a whole. */
export const atomic = (shape: Shape): Shape => ({ expand: shape.expand, outline: shape.outline });

/** Names the accepted values in the reference. */
export function accepting(values: string, shape: Shape): Shape {
  return { ...shape, outline: { ...shape.outline, values } };
}

/** For a key that never has an effect. `instead` says what happens. */
export function ignored(instead: string, shape: Shape = anything): Shape {
  return { ...sometimesIgnored(instead, shape), outline: { ignored: instead } };
}

/** `instead` becomes a warning if the code that turns the file into service specs does not read the key. */
export function sometimesIgnored(instead: string, shape: Shape): Shape {
  return { ...shape, expand: (tree, context) => ({ ...shape.expand(tree, context), instead }) };
}

/** For a key that a swarm does not need. It gets no warning. */
export const silentlyIgnored = (shape: Shape = anything): Shape => ignored("", shape);
