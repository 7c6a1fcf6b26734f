// The Compose projects of published applications in ../shared/stacks/apps. SKEP_APPS=immich,n8n selects some, and
// SKEP_APPS=all every one.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";

/** The content of a project's app.json, with its name and its other files. */
export interface PublishedApp {
  readonly name: string;
  readonly texts: Readonly<Record<string, string>>;
  /** The files that the project mounts. Tests invent their content. */
  readonly files: readonly string[];
  /** The paths among them that Git ignores. */
  readonly ignored?: readonly string[];
  readonly hasNoGit?: boolean;
  /** The arguments of a `run` that comes before the first `up`. */
  readonly setup?: string;
  /** The services that exit with 0. */
  readonly finishes?: readonly string[];
  readonly data: readonly [service: string, path: string];
  /** The `container_name` of that service. */
  readonly container?: string;
}

const root = resolve("../shared/stacks/apps");
const chosen = process.env["SKEP_APPS"] ?? "all";
const names = chosen !== "all" ? chosen.split(",") : existsSync(root) ? readdirSync(root) : [];

export const publishedApps: readonly PublishedApp[] = names
  .filter((name) => name !== "README.md")
  .map((name) => {
    const read = (file: string) => [file, readFileSync(join(root, name, file), "utf8")] as const;
    const { "app.json": json = "", ...texts } = Object.fromEntries(readdirSync(join(root, name)).map(read));
    return { ...JSON.parse(json), name, texts };
  });
