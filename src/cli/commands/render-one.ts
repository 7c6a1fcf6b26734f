// `--format` for subcommands that print a single object: `json`, or a template over its fields.
import { dockerFunctions, goJson, parseTemplate } from "../../gotemplate/index.ts";
import { formatError } from "../format.ts";

export function renderOne(format: string, data: unknown, json = data): string {
  if (format === "json") return `${goJson(json)}\n`;
  try {
    return `${parseTemplate(format, { functions: dockerFunctions, missingKey: "error" }).execute(data)}\n`;
  } catch (error) {
    throw formatError(error);
  }
}
