// The pieces of a generated page.

export const generatedMark = "<!-- `npm run docs` writes this page from the code. Do not edit it. -->";

export function page(title: string, ...blocks: readonly string[]): string {
  return `${[`${generatedMark}\n# ${title}`, ...blocks.filter((block) => block !== "")].join("\n\n")}\n`;
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.map(cell).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

export function list(items: readonly string[]): string {
  return items.map((item) => `- ${inline(item)}`).join("\n");
}

export function code(text: string): string {
  return text === "" ? "" : `\`${text}\``;
}

/** Turns `docs/guides/storage.md` in a comment into a link from a page of the reference. */
export function withLinks(text: string): string {
  return text.replace(/\bdocs\/((?:\w+\/)?([\w-]+)\.md(?:#[\w-]+)?)/g, "[$2](../$1)");
}

/** Orders the same way in every locale. */
export function compareText(a: string, b: string): number {
  return a.localeCompare(b, "en");
}

function cell(text: string): string {
  return inline(text).replaceAll("|", "\\|");
}

/** Puts a text on one line, and escapes what would start an HTML tag outside code. */
function inline(text: string): string {
  return text.replace(/`[^`]*`|</g, (part) => (part === "<" ? "&lt;" : part)).replace(/\s*\n\s*/g, " ");
}
