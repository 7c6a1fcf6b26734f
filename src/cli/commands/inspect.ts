// The common part of all `inspect` subcommands: fetches each object and prints them as JSON or through a template.
// Errors come last.
import { goJson, type TemplateObject } from "../../gotemplate/index.ts";
import { CliError } from "../errors.ts";
import { formatError, parseFormat } from "../format.ts";
import type { Output } from "../io.ts";

export interface InspectOptions<T> {
  readonly names: readonly string[];
  readonly format: string | undefined;
  fetch(name: string): Promise<T>;
  /** The object with Go's behaviour, for templates. */
  typed(item: T): TemplateObject;
}

export async function inspectEach<T>(options: InspectOptions<T>, stdout: Output): Promise<void> {
  const { format = "" } = options;
  const template = format === "" || format === "json" ? undefined : parseFormat(format);
  const items: T[] = [];
  const failures: string[] = [];
  for (const name of options.names) {
    try {
      const item = await options.fetch(name);
      if (template === undefined) items.push(item);
      else stdout.write(`${executeInspect(template, options.typed(item))}\n`);
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      failures.push(error.message);
      if (error instanceof FormatFailure) break;
    }
  }
  if (template === undefined) stdout.write(`${jsonList(items, format)}\n`);
  else if (failures.length === options.names.length) stdout.write("\n");
  if (failures.length > 0) throw new CliError(failures.join("\n"));
}

class FormatFailure extends CliError {}

function executeInspect(template: ReturnType<typeof parseFormat>, data: TemplateObject): string {
  try {
    return template.execute(data);
  } catch (error) {
    const shown = formatError(error);
    throw shown instanceof CliError ? new FormatFailure(shown.message) : shown;
  }
}

function jsonList(items: readonly unknown[], format: string): string {
  return goJson(items, { escapeHtml: true, ...(format === "json" ? {} : { indent: "    " }) });
}
