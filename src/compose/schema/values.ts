// The shapes of single values, and of the lists that many keys share.

import { parseBytes, parseDuration, parseNanoCpus } from "../../base/index.ts";
import { isAddress } from "../../model/index.ts";
import { quoted, refuse } from "../messages.ts";
import { resolvePath } from "../paths.ts";
import { stockNumber } from "../quirks.ts";
import { isNull, mapChildren, mapping, type Place, type Scalar, scalar, scalarText, type Tree } from "../tree.ts";
import { accepting, type Context, mapOf, preprocessed, refuseValue, type Shape, setLast, setOf } from "./shape.ts";

/** A scalar. `read` returns undefined for an invalid text, and the error then says "must be `wanted`". */
export function single(wanted: string, read: (text: string) => Scalar["value"] | undefined): Shape {
  return {
    outline: { values: wanted },
    expand: (tree) =>
      scalar(tree.place, read(scalarText(tree) ?? refuseValue(tree, wanted)) ?? refuseValue(tree, wanted)),
  };
}

export function requireText(tree: Tree): string {
  if (tree.kind === "mapping") refuse(tree.place, 'must be a string, not a mapping. Put a string with ": " in quotes.');
  return scalarText(tree) ?? refuseValue(tree, "a text");
}

export const text: Shape = { outline: { values: "a text" }, expand: (tree) => scalar(tree.place, requireText(tree)) };
export const texts = setOf(text);

export const flag = single("true or false", (word) => {
  if (/^(true|yes|y|on)$/i.test(word)) return true;
  return /^(false|no|n|off)$/i.test(word) ? false : undefined;
});

export function integer(min: number, max = Number.MAX_SAFE_INTEGER): Shape {
  return single(`a whole number from ${min}${max === Number.MAX_SAFE_INTEGER ? "" : ` to ${max}`}`, (digits) => {
    // YAML's integers, such as -5, 1_000, 0x1f and 0o17, and also 3.0.
    const value = /^([+-]?\d[\d_]*(\.0)?|0x[\da-fA-F]+|0o[0-7]+)$/.test(digits)
      ? Number(digits.replaceAll("_", ""))
      : Number.NaN;
    return value >= min && value <= max ? value : undefined;
  });
}

export const count = integer(0);
export const ratio = single("a number from 0 to 1", (digits) =>
  /^[\d.]+(e-\d+)?$/i.test(digits) && Number(digits) <= 1 ? Number(digits) : undefined,
);
export const address = single("an IP address", (ip) => (isAddress(ip) ? ip : undefined));

export function oneOf(...words: readonly string[]): Shape {
  const shape = single(`one of ${words.join(", ")}`, (word) =>
    words.includes(word) ? word : words.find((each) => each === word.toLowerCase()),
  );
  return { ...shape, mayBeEmpty: true };
}

/** Keeps the text, which is easier to read than nanoseconds or bytes. `usual` rewrites forms that only Compose takes. */
function quantity(wanted: string, parse: (text: string) => number, usual = (typed: string) => typed): Shape {
  return single(wanted, (given) => {
    const typed = usual(given);
    try {
      const value = parse(typed);
      return value >= 0 && value < 2 ** 63 ? typed : undefined;
    } catch {
      return undefined;
    }
  });
}

/** Go's durations have no days or weeks, so `2d` becomes `48h`. */
const inHours = (typed: string): string =>
  typed.replace(
    /(?<![\d.])([\d.]{1,12})([dw])/g,
    (_, amount, unit) => `${Number(amount) * (unit === "d" ? 24 : 168)}h`,
  );
/** `1e6` becomes `1000000`. */
const withoutExponent = (typed: string): string => (/^[\d.]+e\+?\d+$/i.test(typed) ? String(Number(typed)) : typed);
/** Cuts a fraction after nine digits, because CPUs are counted in billionths. */
const inNanos = (typed: string): string => typed.replace(/^(\d*\.\d{9})\d+$/, "$1");

export const duration = quantity("a duration with a unit, such as 30s or 1m30s", parseDuration, inHours);
export const bytes = quantity("a size, such as 512m or 2g", parseBytes, withoutExponent);
export const bytesOrUnlimited = quantity("a size, such as 2g, or -1", (size) => (size === "-1" ? 0 : parseBytes(size)));
export const cpus = quantity("a number of CPUs, such as 0.5", parseNanoCpus, inNanos);

/**
 * Permission bits, as an octal text. An unquoted number is decimal in YAML, and `docker stack config` prints modes that
 * way: 292 means 0444. But 644 as a decimal would exceed 0777, so it is read as octal. So is the quoted "440".
 */
export const fileMode: Shape = {
  outline: { values: "an octal file mode, such as 0440" },
  expand: (tree, { warnings }) => {
    const typed = scalarText(tree) ?? "";
    const octal = /^(?:0o?)?([0-7]{1,4})$/.exec(typed)?.[1];
    const isBare = tree.kind === "scalar" && tree.isUnquoted === true;
    const fitsDecimal = /^[1-9]\d*$/.test(typed) && (Number(typed) <= 0o777 || Number(typed) === 0o1777);
    if (octal !== undefined && !(isBare && fitsDecimal)) return scalar(tree.place, `0${octal}`);
    if (!fitsDecimal) refuseValue(tree, "an octal file mode, such as 0440");
    // An unquoted 440 is valid in both bases. It is read as decimal, with a warning.
    const mode = `0${Number(typed).toString(8)}`;
    if (octal !== undefined)
      warnings.add(tree.place, `${typed} is decimal and means ${mode}. Write 0${typed} for octal.`, {
        kind: "decimal mode",
        subject: tree.place.key,
      });
    return scalar(tree.place, mode);
  },
};

export const path: Shape = {
  outline: { values: "a path" },
  expand: (tree, context) => scalar(tree.place, absolute(requireText(tree), tree.place, context)),
};

function absolute(typed: string, place: Place, { directory, lookup }: Context): string {
  if (typed === "") refuse(place, "must be a non-empty path");
  if (/^(\w+:\/\/|git@)/.test(typed)) refuse(place, "must be a local path. Download the remote file first.");
  // These stay as they are: `/data`, `\\server\share`, `C:\data`, and a template such as `{{.Node.ID}}`.
  if (/^(\/|\\\\|[a-zA-Z]:[/\\]|\{\{)/.test(typed)) return typed;
  // A relative path starts at the project directory, also in the Windows form `.\data`. `~` is the home directory.
  if (!/^~(\/|$)/.test(typed))
    return resolvePath(directory, /^\.\.?\\/.test(typed) ? typed.replaceAll("\\", "/") : typed);
  return resolvePath(lookup("HOME") ?? refuse(place, "~ needs the variable HOME"), `.${typed.slice(1)}`);
}

/** A list in which order and repeats matter. */
export const words: Shape = {
  outline: { values: "a list of strings" },
  expand: (tree, context) =>
    tree.kind === "list"
      ? mapChildren(tree, (word) => text.expand(word, context))
      : refuseValue(tree, "a string or a list"),
};

const textOrNull: Shape = {
  expand: (tree, context) => {
    if (isNull(tree)) return tree;
    // Imitates `docker stack deploy`, which turns an unquoted 1.10 into 1.1. Only a comparison with that CLI asks for
    // it.
    const isRewritten = context.quirks?.has("number") && tree.kind === "scalar" && tree.isUnquoted;
    return isRewritten ? scalar(tree.place, stockNumber(requireText(tree))) : text.expand(tree, context);
  },
};

/** A mapping, or a list of `key=value`. */
export const pairs = preprocessed(
  accepting("a mapping, or a list of NAME=value", mapOf(textOrNull)),
  (tree, context) => {
    if (tree.kind !== "list") return tree;
    const entries = new Map<string, Tree>();
    for (const item of tree.items.filter((each) => scalarText(each) !== "")) {
      if (item.kind === "mapping") refuse(item.place, 'must be NAME=value. Put a string with ": " in quotes.');
      const [key = "", value = null] = requireText(item).split(/=(.*)/s);
      if (key === "") refuse(item.place, "must be NAME=value, but the name is empty");
      setLast(entries, key, { ...scalar(item.place, value), tag: item.tag }, context);
    }
    return mapping(tree.place, entries);
  },
);

/** A mapping from names to options, or a list of the names. */
export function namesWith(options: Shape): Shape {
  return preprocessed(accepting("a mapping, or a list of names", mapOf(options)), (tree) => {
    if (tree.kind === "mapping") return tree;
    const names = tree.kind === "list" ? tree.items : [tree];
    return mapping(
      tree.place,
      names.map((name) => [requireText(name), { ...mapping(name.place), tag: name.tag }]),
    );
  });
}

/** The services, networks, volumes, secrets or configs of a file. */
export function section(shape: Shape): Shape {
  return preprocessed(mapOf(shape), (tree) =>
    mapChildren(tree, (value, key) =>
      /^[\w.-]+$/.test(key)
        ? value
        : refuse(value.place, `a name must consist of letters, digits and _ . -, not ${quoted(key)}`),
    ),
  );
}
