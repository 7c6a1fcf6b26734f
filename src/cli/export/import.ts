// Deploys the archive of an export: verifies it, unpacks its files, uploads its images, plans the deploy, restores its
// data on the nodes that the plan chooses, and deploys. Everything that can refuse comes before the first restore.

import { createReadStream } from "node:fs";
import { mkdir, realpath, rm, stat, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { pipeline, Readable } from "node:stream";
import { createGzip } from "node:zlib";
import { isScalar, isSeq, parseDocument, visit } from "yaml";
import { listSome, messageOf, splitTag } from "../../base/index.ts";
import { mountsOf, type SwarmVolumeList } from "../../docker/index.ts";
import { isWithin, namesVolume } from "../../model/index.ts";
import type { CommandContext } from "../command.ts";
import { TreeWriter } from "../commands/compose/cp-archive.ts";
import { restoreArchive } from "../commands/volumes/restore.ts";
import { previousDataText } from "../commands/volumes/words.ts";
import { type ProjectPlan, serviceOperations } from "../deploy/decide/operations.ts";
import { deployStack, makePlan, requireCheckedImages } from "../deploy/deploy.ts";
import { locateSources } from "../deploy/prepare/mounts/path-presence.ts";
import { type ReadStack, readStack } from "../deploy/read/files.ts";
import { listMembers } from "../deploy/read/members.ts";
import type { DeployRequest } from "../deploy/request.ts";
import { CliError } from "../errors.ts";
import { Push } from "../images/index.ts";
import type { ImageSource } from "../images/source.ts";
import { type Io, warn } from "../io.ts";
import { fileErrorText } from "../text-file.ts";
import { blobName, type Manifest, stackFileName } from "./layout.ts";
import { readManifest, readText } from "./manifest.ts";
import { VerifiedArchive } from "./tar.ts";

interface ImportOptions {
  readonly path: string;
  /** The argument of the command. */
  readonly name: string | undefined;
  readonly replaces: boolean;
}

export async function deployArchive(options: ImportOptions, given: DeployRequest, context: CommandContext) {
  const { path } = options;
  const fault = (error: unknown) => (error instanceof CliError ? error : new CliError(fileErrorText(path, error)));
  const isFile = path !== "-" && (await stat(path).catch((error: unknown) => Promise.reject(fault(error)))).isFile();
  if (!isFile) throw new CliError("--archive needs a regular file, which is verified before anything is changed");
  const archive = await VerifiedArchive.open(path).catch((error: unknown) => Promise.reject(fault(error)));
  const manifest = await readManifest(archive);
  // The project is unpacked into a new directory below the current one, named after the stack.
  const directory = join(await realpath(resolve()), manifest.Name);
  await requireVacant(manifest, directory, options, context);
  await mkdir(directory, 0o700).catch((error: unknown) => {
    throw new CliError(`cannot unpack the project into ${fileErrorText(directory, error)}. Use another directory`);
  });
  const job = new Import({ archive, manifest, directory, fault }, given, context);
  const { file, request, nodes } = await job.prepare().catch(async (error: unknown) => {
    await rm(directory, { recursive: true, force: true });
    throw error;
  });
  const explain = (next: string) => (error: unknown) =>
    Promise.reject(
      error instanceof CliError ? new CliError(`${error.message}\n${next}`, error.exitCode, error) : error,
    );
  await job
    .restore(nodes)
    .catch(explain(`No service was created. To try again, remove ./${manifest.Name}, and add --replace-data.`));
  const again = manifest.Defaults === "compose" ? "skep compose up -d" : "skep stack deploy";
  const done = await deployStack(file, request, context).catch(
    explain(`The data is restored. To try again, run '${again}' in ./${manifest.Name}.`),
  );
  if (done) requireCheckedImages(done.plan);
}

async function requireVacant(
  { Name, Data }: Manifest,
  directory: string,
  options: ImportOptions,
  { client }: CommandContext,
) {
  if ((options.name ?? Name) !== Name) throw new CliError(`the archive holds the stack ${Name}, not ${options.name}`);
  if ((await listMembers(Name, client)).length > 0)
    throw new CliError(`the stack ${Name} exists already, so nothing was changed`);
  if (options.replaces) return;
  const ids = Data.map(({ Target }) => idOf(Target, directory));
  const { Volumes } = await client.get<SwarmVolumeList>("/skep/v1/volumes");
  const paths = await locateSources(
    ids.filter((id) => id.startsWith("/")),
    client,
  );
  const taken = ids.filter((id) => Volumes.some((each) => each.Name === id) || paths.get(id)?.Having);
  if (taken.length > 0)
    throw new CliError(
      `the swarm has data in ${listSome(taken, 10)}, so nothing was changed. To replace it, add --replace-data`,
    );
}

/** An archive names a volume by its name, and a bind-mounted directory as `./PATH`, which becomes an absolute path. */
const idOf = (target: string, directory: string): string =>
  target.startsWith("./") ? join(directory, target) : target;

interface Source {
  readonly archive: VerifiedArchive;
  readonly manifest: Manifest;
  /** The new, empty directory into which the project is unpacked. */
  readonly directory: string;
  readonly fault: (error: unknown) => CliError;
}

class Import {
  readonly #source: Source;
  readonly #request: DeployRequest;
  readonly #context: CommandContext;

  constructor(source: Source, request: DeployRequest, context: CommandContext) {
    this.#source = source;
    this.#request = request;
    this.#context = context;
  }

  /** Changes nothing in the swarm, apart from images that no service uses yet. Returns the node for each volume and directory. */
  async prepare() {
    const { manifest, directory } = this.#source;
    const { client, io } = this.#context;
    const path = join(directory, "compose.yaml");
    await this.#unpack().catch((error: unknown) => {
      throw new CliError(`cannot unpack the archive: ${messageOf(error)}`);
    });
    await writeFile(path, await this.#composeFile(await this.#pushImages()), { flag: "wx", mode: 0o600 });
    const file = await readStack(manifest.Name, { "compose-file": [path] }, confined(io, directory), manifest.Defaults);
    const sent = await requireOwnPaths(file, directory);
    const request = { ...this.#request, file: path, flags: { ...this.#request.flags, "send-untracked": sent } };
    const silent = { ...io, stderr: { ...io.stderr, write: () => {} } };
    const { plan } = await makePlan(file, { ...request, isDryRun: true }, { client, io: silent });
    if (plan.refusals[0] !== undefined) throw new CliError(plan.refusals[0]);
    const ids = manifest.Data.map(({ Target }) => idOf(Target, directory));
    const nodes = new Map(ids.map((id) => [id, nodeFor(id, ids, file, plan)]));
    return { file, request, nodes };
  }

  async restore(nodes: ReadonlyMap<string, string>): Promise<void> {
    const { archive, manifest, directory, fault } = this.#source;
    const { io } = this.#context;
    const quiet = this.#request.isQuiet;
    for (const { Parts, Target } of manifest.Data) {
      const id = idOf(Target, directory);
      const parts = [...archive.entries].filter(([name]) => name.startsWith(`${Parts}/`));
      const query = { new: true, node: nodes.get(id), size: parts.reduce((sum, [, { size }]) => sum + size, 0) };
      const bytes = archive.read(...parts.map(([name]) => name));
      const outcome = await restoreArchive(
        id,
        bytes,
        { query, quiet, over: new AbortController(), fault },
        this.#context,
      );
      warn(outcome.Warnings, io);
      io.stdout.write(`Restored ${Target} on ${outcome.Hostname}\n`);
      if (outcome.Previous) io.stderr.write(previousDataText(outcome.Previous, outcome.Hostname));
    }
  }

  async #unpack(): Promise<void> {
    const { archive, directory } = this.#source;
    const tree = new TreeWriter(directory, () => {}, true);
    for (const [name, header] of archive.entries)
      if (/^(env|secrets|configs|files)(\/|$)/.test(name)) await tree.add(header, Readable.from(archive.read(name)));
    await tree.finish();
  }

  /** Returns the stored name of each image, by its name in the archive. */
  async #pushImages(): Promise<ReadonlyMap<unknown, string>> {
    const { archive, manifest } = this.#source;
    const images = manifest.Images.map(({ Name, Platforms }) => {
      const { name, tag = "" } = splitTag(Name);
      const platforms = Platforms.map(({ Config, Layers }) => imageIn(archive, Config, Layers));
      return { name: name.replace(/^[^/]*\//, ""), tag, platforms };
    });
    const pushed = await new Push(
      { stack: manifest.Name, images, isQuiet: this.#request.isQuiet },
      this.#context,
    ).run();
    return new Map(pushed.map(({ ID }, at) => [manifest.Images[at]?.Name, ID.replace("@", `:${images[at]?.tag}@`)]));
  }

  /** The file as it was deployed, with this swarm's images, and without what only the other swarm had. */
  async #composeFile(images: ReadonlyMap<unknown, string>): Promise<string> {
    const { archive } = this.#source;
    const document = parseDocument(await readText(archive, stackFileName));
    if (document.errors.length > 0) throw new CliError(`${stackFileName} in the archive is not valid YAML`);
    visit(document, {
      Pair: (_, { key, value }) => {
        const name = isScalar(key) ? key.value : undefined;
        if (isScalar(value) && (name === "image" || name === "source"))
          value.value = images.get(value.value) ?? value.value;
        if (!isSeq(value) || name !== "constraints") return;
        const pins = value.items.filter((each) => /^\s*node\.(id|hostname)\s*==/i.test(String(each)));
        warn(
          pins.map((pin) => `the constraint ${String(pin)} was removed, because it names a node of the other swarm`),
          this.#context.io,
        );
        value.items = value.items.filter((each) => !pins.includes(each));
      },
      // A secret that the archive lacks must exist in this swarm.
      Map: (_, map) => {
        const file = map.get("file");
        if (typeof file !== "string" || !file.startsWith("./secrets/") || archive.entries.has(file.slice(2))) return;
        map.items = [document.createPair("name", map.get("name")), document.createPair("external", true)];
      },
    });
    return document.toString({ lineWidth: 0 });
  }
}

function imageIn(archive: VerifiedArchive, config: string, layers: readonly string[]): ImageSource {
  const blob = async (digest: string) => {
    const length = archive.entries.get(blobName(digest))?.size ?? 0;
    async function* counted(onRead: (bytes: number) => void) {
      let read = 0;
      for await (const chunk of archive.read(blobName(digest))) {
        onRead((read += chunk.length));
        yield chunk;
      }
    }
    const gzip = (onRead: (bytes: number) => void) =>
      pipeline(counted(onRead), createGzip({ level: 1, chunkSize: 1024 * 1024 }), () => {});
    return { length, unpackedBytes: length, gzip };
  };
  return { config, layers, open: async () => ({ digests: [config, ...layers], blob, close: async () => {} }) };
}

/** Hides the environment and all files outside `directory`, so that the archive's Compose file cannot upload them. */
function confined(io: Io, directory: string): Io {
  const openFile = async (path: string) => {
    if (!isWithin(await realpath(path), directory)) throw new Error("it is outside the archive");
    return createReadStream(path);
  };
  return { ...io, env: {}, openFile };
}

/** Returns the mounted paths that the archive has filled. */
async function requireOwnPaths({ builds, projectPaths }: ReadStack, directory: string): Promise<readonly string[]> {
  if (builds.length > 0) throw new CliError(`${stackFileName} in the archive has a build, which no export has`);
  const filled: string[] = [];
  for (const [path, shown] of projectPaths) {
    const real = await realpath(path).catch(() => undefined);
    if (!isWithin(real ?? resolve(path), directory))
      throw new CliError(`${stackFileName} in the archive mounts ${shown}, which is outside the archive`);
    if (real !== undefined) filled.push(path);
  }
  return filled;
}

/**
 * The node that the plan gives to the first service that mounts the data. The volumes of a template such as
 * `data-{{.Task.Slot}}` go to the nodes of the replicas in turn. Data that no service mounts is not the stack's.
 */
function nodeFor(id: string, ids: readonly string[], { services }: ReadStack, plan: ProjectPlan): string {
  const uses = services.flatMap(({ name, spec }) =>
    mountsOf(spec).flatMap(({ Source = "" }) => (namesVolume(Source, id) ? { name, Source } : [])),
  );
  const [first] = uses;
  if (first === undefined) throw new CliError(`the archive has data for ${id}, which none of its services mounts`);
  const all = serviceOperations(plan);
  const own = all.filter(({ name }) => uses.some((each) => each.name === name));
  const isUnplaceable = own.some(({ plan: { Placed, Unplaced } }) => Placed.length === 0 && Unplaced > 0);
  // A scheduled job has no task in a plan.
  const placed = [...own, ...all].map((each) => each.plan.Placed).find(({ length }) => length > 0) ?? [];
  const turn = ids.filter((each) => namesVolume(first.Source, each)).indexOf(id);
  const node = isUnplaceable ? undefined : placed[turn % placed.length];
  if (node === undefined) throw new CliError(`no node can run ${first.name}, so there is no node for ${id}`);
  return node.NodeID;
}
