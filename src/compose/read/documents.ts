// Reads Compose files with all that they extend and include, and merges them into one tree.

import { checkDepth } from "../budget.ts";
import { placeText, quoted, refuse, suggestion } from "../messages.ts";
import { directoryOf, resolvePath } from "../paths.ts";
import { withBuildContexts } from "../schema/build.ts";
import { project, sections } from "../schema/project.ts";
import { service } from "../schema/service.ts";
import { type Context, expand, merge, withoutTags } from "../schema/shape.ts";
import {
  child,
  entriesOf,
  itemsOf,
  mapping,
  mapTexts,
  type Place,
  scalarText,
  type Tree,
  textAt,
  toPlain,
  withKeys,
} from "../tree.ts";
import { withAbsoluteDevices } from "./devices.ts";
import { type DotenvValue, parseDotenv, readDotenvText, usedText } from "./dotenv.ts";
import { withEnvironment } from "./environment.ts";
import type { Files } from "./files.ts";
import type { Includes } from "./includes.ts";
import { interpolate, type Lookup } from "./interpolate.ts";
import { withJobsAsServices } from "./jobs.ts";
import { stockMerge } from "./stock-merge.ts";
import { parseYaml } from "./yaml.ts";

export interface ReadContext extends Context {
  readonly files: Files;
  /** The files that include the present file. */
  readonly includers: readonly string[];
  readonly includes: Includes;
  /** The values of the files that `--env-file` names. */
  readonly chosenValues?: ReadonlyMap<string, DotenvValue>;
  /** Whether the chosen profiles switch the service on. */
  readonly isActive: (service: Tree) => boolean;
  /** Whether the command needs the env files and label files of the service with this key. */
  readonly needsInputs: (key: string) => boolean;
}

export interface Source {
  readonly path: string;
  /** Absent: the command line names the file. */
  readonly from?: Place;
}

/** @limit Stacks: characters in a Compose file */
export const composeFileCharactersMax = 4 * 1024 * 1024;

export async function parseFiles(sources: readonly Source[], reading: ReadContext): Promise<readonly Tree[]> {
  const { files, budget, includes } = reading;
  const trees: (readonly Tree[])[] = [];
  for (const { path, from } of sources) {
    const text = await files.text(path, from);
    const file = files.name(path);
    const start = { file, line: 1, key: "" };
    if (text.length > composeFileCharactersMax) refuse(start, `longer than ${composeFileCharactersMax} characters`);
    const known = includes.parsed.get(path);
    for (const document of known ?? []) budget.spendOnCopy(document);
    const documents = known ?? parseYaml(text, file, budget);
    includes.parsed.set(path, documents);
    if (documents.length + trees.length === 0)
      refuse(start, 'the file is empty. A Compose file starts with "services:".');
    trees.push(documents);
  }
  return trees.flat();
}

/** A later document overrides the earlier documents. There is at least one document. */
export async function mergeDocuments(documents: readonly Tree[], reading: ReadContext): Promise<Tree> {
  const trees: Tree[] = [];
  for (const document of documents) {
    const tree = await withIncluded(longForm(document, reading), reading);
    trees.push(await new Extender(reading).extendAll(tree));
  }
  if (trees.length > 1 && reading.quirks?.has("merge")) {
    // The Docker CLI reads each file's `env_file` before it merges.
    const complete = await Promise.all(trees.map((tree) => withEnvironment(withoutTags(tree), reading)));
    return withAbsoluteDevices(complete.reduce(stockMerge), reading);
  }
  const whole = withoutTags(trees.reduce((base, over) => merge(project, base, over)));
  const merged = withBuildContexts(withAbsoluteDevices(whole, reading), reading);
  return reading.interpolates ? withEnvironment(merged, reading) : merged;
}

/** Adds the variables of the given files, otherwise of `.env`. Variables that are set already win. */
export async function withDotenv(given: readonly Source[], reading: ReadContext): Promise<Lookup> {
  const { files } = reading;
  const defaultPath = resolvePath(reading.directory, ".env");
  const readsDefault = given.length === 0 && !reading.quirks?.has("dotenv");
  const sources: readonly Source[] =
    readsDefault && (await files.exists(defaultPath)) ? [{ path: defaultPath }] : given;
  const values = await readDotenvFiles(sources, reading);
  const lookup: Lookup = (name) => {
    const value = values.get(name);
    return reading.lookup(name) ?? (value && usedText(value));
  };
  // If the files add no variable, the old function is returned: `Includes` caches an included file by that function.
  return [...values.keys()].every((name) => reading.lookup(name) !== undefined) ? reading.lookup : lookup;
}

/** A later file wins over an earlier file. */
export async function readDotenvFiles(
  sources: readonly Source[],
  reading: ReadContext,
): Promise<ReadonlyMap<string, DotenvValue>> {
  const { files } = reading;
  const values = new Map<string, DotenvValue>();
  const inFiles = { ...reading, lookup: (name: string) => reading.lookup(name) ?? values.get(name)?.text };
  for (const { path, from } of sources) {
    const read = parseDotenv(await readDotenvText(files, path, from), files.name(path), inFiles);
    for (const [name, value] of read) values.set(name, value);
  }
  return values;
}

function longForm(document: Tree, reading: ReadContext): Tree {
  const tree = reading.interpolates ? mapTexts(document, (text, place) => interpolate(text, place, reading)) : document;
  return expand(project, withJobsAsServices(tree, reading), reading);
}

/** Merges included files. The including file can override the included files. Two included files must not disagree. */
async function withIncluded(tree: Tree, reading: ReadContext): Promise<Tree> {
  const found = new Map(sections.map((section) => [section, new Map<string, Tree>()]));
  for (const entry of itemsOf(child(tree, "include"))) {
    const included = await readIncluded(entry, reading);
    reading.budget.spendOnCopy(included);
    for (const [section, known] of found) {
      for (const [key, value] of entriesOf(child(included, section))) {
        const duplicate = known.get(key);
        if (
          duplicate !== undefined &&
          duplicate !== value &&
          JSON.stringify(toPlain(duplicate)) !== JSON.stringify(toPlain(value))
        ) {
          refuse(value.place, `conflicts with ${placeText(duplicate.place)}. Rename one of the two.`);
        }
        known.set(key, value);
      }
    }
  }
  const filled = [...found].filter(([, known]) => known.size > 0);
  const base = mapping(
    tree.place,
    filled.map(([section, known]) => [section, mapping(tree.place, known)]),
  );
  return merge(project, base, withKeys(tree, { include: undefined }));
}

async function readIncluded(entry: Tree, outer: ReadContext): Promise<Tree> {
  const sourcesAt = (key: string): Source[] =>
    itemsOf(child(entry, key)).map((item) => ({ path: scalarText(item) ?? "", from: item.place }));
  const sources = sourcesAt("path");
  const { path } = sources[0] ?? refuse(entry.place, "must name a file");
  if (outer.includers.includes(path)) refuse(entry.place, `${outer.files.name(path)} includes itself`);
  checkDepth(entry.place, outer.includers.length);
  const directory = textAt(entry, "project_directory") ?? directoryOf(path);
  const reading = { ...outer, directory, includers: [...outer.includers, path] };
  const lookup = await withDotenv(sourcesAt("env_file"), reading);
  const key = JSON.stringify([directory, ...sources.map((source) => source.path)]);
  return outer.includes.once(key, lookup, entry.place, async () =>
    mergeDocuments(await parseFiles(sources, reading), { ...reading, lookup }),
  );
}

/** Resolves `extends`. The paths in another file are relative to that file. */
class Extender {
  readonly #context: ReadContext;
  readonly #documents = new Map<string, Tree>();

  constructor(reading: ReadContext) {
    this.#context = reading;
  }

  async extendAll(document: Tree): Promise<Tree> {
    const services = child(document, "services");
    if (services?.kind !== "mapping") return document;
    const entries = new Map<string, Tree>();
    for (const [key, own] of services.entries) entries.set(key, await this.#extend(own, document, []));
    return withKeys(document, { services: { ...services, entries } });
  }

  async #extend(own: Tree, document: Tree, chain: readonly Tree[]): Promise<Tree> {
    const link = child(own, "extends");
    const name = textAt(link, "service");
    if (link === undefined || name === undefined) return own;
    if (chain.includes(own)) refuse(link.place, "the service extends itself");
    checkDepth(link.place, chain.length);
    const path = textAt(link, "file");
    const home = path === undefined ? document : await this.#open(path, link.place);
    const services = child(home, "services");
    const parent = child(services, name);
    if (parent === undefined) {
      const known = entriesOf(services).map(([key]) => key);
      refuse(link.place, `${home.place.file} has no service ${quoted(name)}.${suggestion(name, known)}`);
    }
    const base = withoutTags(await this.#extend(parent, home, [...chain, own]));
    this.#context.budget.spendOnCopy(base);
    const extended = merge(service, base, { ...withKeys(own, { extends: undefined }), tag: undefined });
    return { ...extended, tag: own.tag };
  }

  async #open(path: string, from: Place): Promise<Tree> {
    const reading = { ...this.#context, directory: directoryOf(path) };
    const document =
      this.#documents.get(path) ??
      (await parseFiles([{ path, from }], reading))
        .map((each) => longForm(each, reading))
        .reduce((base, over) => merge(project, base, over));
    this.#documents.set(path, document);
    return document;
  }
}
