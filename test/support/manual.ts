// Reads the examples of the manual, and compares the output that they show with real output.

import { readFileSync } from "node:fs";

export interface Step {
  /** `$`, or the name of a host. */
  readonly prompt: string;
  readonly command: string;
  /** 1 for a command with the comment `# fails`. */
  readonly exit: number;
  readonly shown: readonly string[];
}

/** Splits a guide at every heading. The introduction is named `storage`, and a section `storage#bind-mounts`. */
export function sectionsOf(guide: string): ReadonlyMap<string, string> {
  const [introduction = "", ...sections] = readFileSync(`docs/guides/${guide}.md`, "utf8").split(/^##+ /m);
  const nameOf = (section: string) => `${guide}#${anchorOf(section.slice(0, section.indexOf("\n")))}`;
  return new Map([[guide, introduction], ...sections.map((section) => [nameOf(section), section] as const)]);
}

export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, "")
    .replaceAll(" ", "-");
}

/** Returns the example in the introduction or a section of a guide, which is named as in `sectionsOf`. */
export function exampleOf(name: string): { readonly text: string; readonly steps: readonly Step[] } {
  const text = sectionsOf(name.replace(/#.*/, "")).get(name);
  if (text === undefined) throw new Error(`the guides have no section ${name}`);
  return { text, steps: stepsOf(text) };
}

/** Returns the code blocks of a language, without the indentation that a list gives them. */
export function blocksOf(text: string, language: string): readonly string[] {
  return [...text.matchAll(/^( *)```(\w+)\n(.+?)^\1```/gms)]
    .filter((block) => block[2] === language)
    .map(([, indent, , block = ""]) => block.replace(new RegExp(`^${indent}`, "gm"), ""));
}

export function stepsOf(text: string): readonly Step[] {
  return blocksOf(text, "console")
    .flatMap((block) => block.split(/^(?=\$ |h\d# )/m))
    .map((step) => {
      const [first = "", ...shown] = step.trimEnd().split("\n");
      const [, prompt, command, fails] = /^(\$|h\d)#? (.+?)( +# fails)?$/.exec(first) ?? [];
      if (!prompt || !command) throw new Error(`a command has no prompt: ${first}`);
      return { prompt, command, exit: fails ? 1 : 0, shown };
    });
}

/**
 * Returns the shown lines that the output lacks, in this order. A shown `…` stands for any text. `mask` hides more
 * text that differs from run to run.
 */
export function missingLines(shown: readonly string[], output: string, mask = (line: string) => line): string[] {
  let rest = output.split("\n").map((line) => mask(withoutChance(line)));
  return shown.filter((line) => {
    if (line === "…") return false;
    const parts = mask(withoutChance(line)).split("…");
    const pattern = new RegExp(`^${parts.map((part) => part.replace(/[^\w ]/g, "\\$&")).join(".*")}$`);
    const at = rest.findIndex((printed) => pattern.test(printed));
    rest = rest.slice(at + 1);
    return at < 0;
  });
}

/** Masks ids, times, sizes and the leader. */
function withoutChance(line: string): string {
  return line
    .replace(/\b(?:[a-z0-9]{25}|(?=[a-z]*\d)[a-z0-9]{12})\b|^[a-z]{12}(?= {3})|[a-z]{12}(?=@)/g, "ID")
    .replace(/(?:\d+ ?\w+|about a minute|less than a second) ago/gi, "AGO")
    .replace(/(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d/g, "TIME")
    .replace(/\b[\d.]+[kMG]?B\b/g, "SIZE")
    .replace(/Leader|Reachable/, "Manager")
    .replace(/\s+/g, " ")
    .trim();
}
