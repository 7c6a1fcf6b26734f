// The pages of commands and flags, from the tables that also give `--help`.

import type { Noun, Verb } from "../../src/cli/command.ts";
import { nouns, topVerbs } from "../../src/cli/commands/index.ts";
import type { FlagTable } from "../../src/cli/flags/flag.ts";
import { globalFlags } from "../../src/cli/run.ts";
import { daemonCommand } from "../../src/daemon/flags.ts";
import { FlagTables, flagsBlock } from "./flag-tables.ts";
import { code, compareText, page, table } from "./markdown.ts";

export function commandsPage(): string {
  const all = [...nouns, ...topVerbs].sort(byName);
  const link = ({ name }: Noun | Verb): string => `[\`${name}\`](#skep-${name})`;
  const tables = new FlagTables(new Map(all.flatMap(flagsByCommand)));
  return page(
    "Commands",
    "`skep COMMAND --help` prints the same texts, with examples. A *duration* needs a unit, as in `30s` or `1h30m`. " +
      "A *time* is a timestamp such as `2026-01-02T13:23:37Z`, or a duration before now. See also the [differences from Docker Swarm](docker-swarm.md).",
    all.map(link).join(", "),
    "## Global flags",
    flagsBlock(globalFlags),
    "## Common flags",
    "These have the same meaning in each command that lists them.",
    tables.commonBlock(),
    "## Output formats",
    table(
      ["`--format`", "prints"],
      [
        ["`table`", "A table with column headers. Only lists have this format, and it is their default."],
        ["`table TEMPLATE`", "A table from a [Go template](https://docs.docker.com/go/formatting/)"],
        ["`json`", "JSON"],
        ["`TEMPLATE`", "The output of a Go template"],
      ],
    ),
    ...all.flatMap((each) => ("verbs" in each ? nounBlocks(each, tables) : verbBlocks("##", "skep", each, tables))),
    "## Shared flags",
    ...tables.setBlocks(),
  );
}

export function daemonPage(): string {
  const command = daemonCommand();
  const rows = command.options.map((option) => {
    const choices = option.argChoices ? `: ${option.argChoices.map(code).join(", ")}` : "";
    // The page must not depend on the host that writes it.
    const shown = option.long === "--name" ? "the host's name" : code(String(option.defaultValue ?? ""));
    return [code(option.flags), option.description + choices, shown];
  });
  return page(
    "Flags of the daemon",
    `${command.description()}. See [Operating](../guides/operating.md).`,
    "```text\nskep daemon [OPTIONS]\n```",
    table(["flag", "meaning", "default"], rows),
  );
}

function flagsByCommand(command: Noun | Verb): readonly (readonly [string, FlagTable])[] {
  const name = `skep ${command.name}`;
  const verbs = "verbs" in command ? command.verbs.toSorted(byName) : [];
  return [[name, command.flags ?? {}], ...verbs.map((verb) => [`${name} ${verb.name}`, verb.flags] as const)];
}

function nounBlocks({ name, about, details, verbs }: Noun, tables: FlagTables): readonly string[] {
  const blocks = verbs.toSorted(byName).flatMap((verb) => verbBlocks("###", `skep ${name}`, verb, tables));
  return [`## skep ${name}`, summary(about), detailsText(details), ...tables.of(`skep ${name}`), ...blocks];
}

function verbBlocks(level: string, parent: string, verb: Verb, tables: FlagTables): readonly string[] {
  const command = `${parent} ${verb.name}`;
  const operands = verb.use.replace("[OPTIONS]", "").trim();
  return [
    `${level} ${command}`,
    verb.about,
    operands && `Arguments: ${code(operands)}`,
    detailsText(verb.details),
    verb.aliases?.length ? `Aliases: ${verb.aliases.map(code).join(", ")}` : "",
    ...(verb.name === "daemon" ? ["See the [flags of the daemon](daemon.md)."] : tables.of(command)),
  ];
}

/** The help of three commands compares them, which the manual does on the page about backups. */
function detailsText(details = ""): string {
  return details.startsWith("Which backup command to use:")
    ? "See [which backup command to use](backups.md#which-backup-command-to-use)."
    : details.replaceAll("\n", " ");
}

function summary(about: string): string {
  return about.split("\n", 1).join("");
}

function byName(a: Noun | Verb, b: Noun | Verb): number {
  return compareText(a.name, b.name);
}
