// The flags of each command. A flag that several commands share is described once, and the commands link to it.

import type { Flag, FlagTable } from "../../src/cli/flags/flag.ts";
import { labelFlags } from "../../src/cli/flags/labels.ts";
import { inspectFormat, listFormat } from "../../src/cli/flags/shared.ts";
import { code, compareText, list } from "./markdown.ts";

/** One flag of one command. */
interface Use {
  readonly command: string;
  readonly name: string;
  /** `-o, --output` */
  readonly spelling: string;
  readonly type: string;
  readonly meaning: string;
  readonly defaultValue: string | undefined;
  readonly isLabel: boolean;
}

/** Flags that exactly the same commands take. */
interface FlagSet {
  readonly title: string;
  readonly uses: readonly Use[];
}

/** Fewer flags are easier to read in place than behind a link. */
const setFlagsMin = 8;
const commonUsesMin = 2;

export class FlagTables {
  readonly #uses: readonly Use[];
  readonly #sets: readonly FlagSet[];
  readonly #common: readonly Use[];

  constructor(flagsByCommand: ReadonlyMap<string, FlagTable>) {
    this.#uses = [...flagsByCommand].flatMap(([command, flags]) => usesOf(command, flags));
    const described = this.#uses.filter((use) => !use.isLabel && !isIgnored(use));
    this.#sets = findSets(described);
    this.#common = findCommon(described.filter((use) => !this.#sets.some(({ uses }) => uses.includes(use))));
  }

  /** The command's own flags, followed by those that are described elsewhere. */
  of(command: string): readonly string[] {
    const all = this.#uses.filter((use) => use.command === command);
    const sets = this.#sets.filter(({ uses }) => uses.some((use) => use.command === command));
    const common = all.filter((use) => this.#common.includes(use));
    const ignored = all.filter(isIgnored);
    const elsewhere = new Set([...sets.flatMap(({ uses }) => uses), ...common, ...ignored]);
    const links = [
      ...sets.map(
        ({ title }) => `the [flags of ${title}](#flags-of-${title.replaceAll(",", "").replaceAll(" ", "-")})`,
      ),
      ...(all.some(({ isLabel }) => isLabel) ? ["a flag for each [label](labels.md)"] : []),
    ];
    return [
      describe(all.filter((use) => !use.isLabel && !elsewhere.has(use))),
      links.length > 0 ? `It also takes ${listOf(links)}.` : "",
      enumerate("[Common flags](#common-flags)", common),
      enumerate("Ignored for compatibility", ignored),
    ];
  }

  commonBlock(): string {
    const distinct = new Map(this.#common.map((use) => [use.name, { ...use, spelling: `--${use.name}` }]));
    return describe([...distinct.values()].sort((a, b) => compareText(a.name, b.name)));
  }

  setBlocks(): readonly string[] {
    return this.#sets.flatMap(({ title, uses }) => {
      const distinct = uses.filter(({ command }) => command === uses[0]?.command);
      const edits = distinct.filter(isPlainEdit);
      return [
        `### Flags of ${title}`,
        describe(distinct.filter((use) => !edits.includes(use))),
        enumerate("These add, update or remove an entry of the `service create` flag with that name", edits),
      ];
    });
  }
}

export function flagsBlock(flags: FlagTable): string {
  return describe(usesOf("skep", flags));
}

function usesOf(command: string, flags: FlagTable): readonly Use[] {
  return Object.entries(flags)
    .sort(([a], [b]) => compareText(a, b))
    .map(([name, flag]) => ({
      command,
      name,
      spelling: `${flag.short ? `-${flag.short}, ` : ""}--${name}`,
      type: flag.type.label,
      meaning: meaningOf(flag),
      defaultValue: /^(map)?\[\]$/.test(flag.shown ?? "") ? undefined : flag.shown,
      isLabel: labelFlags[name]?.usage === flag.usage,
    }));
}

/** Docker's help has a paragraph for `--format` and repeats the syntax of durations and times. The page states each once. */
function meaningOf({ usage }: Flag<unknown>): string {
  if (usage === listFormat.usage || usage === inspectFormat.usage) return "[Output format](#output-formats)";
  return usage
    .replace(/ \((ns\|us\|)?ms\|s\|m\|h\)/, "")
    .replace(/(a )?timestamp \(e\.g\. .*?\) or relative( time)? \(e\.g\. .*?\)/, "this time");
}

/** Whether the help says no more than the name, as for `--dns-add`. That of `--mount-rm` says what identifies a mount. */
function isPlainEdit({ name, meaning }: Use): boolean {
  return /-(add|rm)$/.test(name) && !name.startsWith("cap-") && !/ by |\(/.test(meaning);
}

function isIgnored({ meaning }: Use): boolean {
  return meaning === "Accepted for compatibility; has no effect";
}

/** `service update` shows no defaults, because it keeps the service's values. It still shares the flags of `create`. */
function findSets(uses: readonly Use[]): readonly FlagSet[] {
  const commandsOf = (same: readonly Use[]) => same.map(({ command }) => command.replace("skep ", ""));
  const shared = sameFlags(uses).filter(
    ([first, ...others]) => others.length > 0 && others.every((use) => agrees(use, first)),
  );
  return [...Map.groupBy(shared, (same) => listOf(commandsOf(same)))]
    .filter(([, flags]) => flags.length >= setFlagsMin)
    .map(([title, flags]) => ({ title, uses: flags.flat() }));
}

function agrees({ defaultValue }: Use, first: Use | undefined): boolean {
  return defaultValue === undefined || defaultValue === first?.defaultValue;
}

/** Only the most frequent meaning of a name is common, so that the name alone finds its row. */
function findCommon(uses: readonly Use[]): readonly Use[] {
  const frequent = sameFlags(uses)
    .flatMap((same) => [...Map.groupBy(same, ({ defaultValue }) => defaultValue).values()])
    .filter((same) => same.length >= commonUsesMin);
  const byName = Map.groupBy(frequent, ([use]) => use?.name);
  return [...byName.values()].flatMap((meanings) => meanings.toSorted((a, b) => b.length - a.length)[0] ?? []);
}

function sameFlags(uses: readonly Use[]): readonly (readonly Use[])[] {
  return [...Map.groupBy(uses, ({ name, type, meaning }) => [name, type, meaning].join()).values()];
}

/** A list, because most commands have only one or two flags of their own. */
function describe(uses: readonly Use[]): string {
  const items = uses.map(({ spelling, type, meaning, defaultValue }) => {
    const suffix = defaultValue === undefined ? "" : ` (default ${defaultValue})`;
    return `${code(`${spelling} ${type}`.trim())}: ${meaning}${suffix}`;
  });
  return list(items);
}

function enumerate(title: string, uses: readonly Use[]): string {
  return uses.length === 0 ? "" : `${title}: ${uses.map(({ spelling }) => code(spelling)).join(", ")}`;
}

function listOf(items: readonly string[]): string {
  return new Intl.ListFormat("en-GB").format(items);
}
