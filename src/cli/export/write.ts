// Turns the leader's stream of an export into its archive, without a temporary copy. layout.ts lists the contents.

import { pipeline } from "node:stream";
import { json } from "node:stream/consumers";
import { createGunzip } from "node:zlib";
import { ReversedFile } from "../../compose/index.ts";
import type { ArchiveOutcome, StackExport } from "../../docker/index.ts";
import { type FileChunk, type IndexedFile, withPlainSlashes } from "../../model/index.ts";
import type { CommandContext } from "../command.ts";
import { followArchive } from "../commands/volumes/archive-stream.ts";
import { CliError } from "../errors.ts";
import { bytesOf, isStored } from "../project-files/content.ts";
import { downloadContents, storedChunks } from "../project-files/previous.ts";
import { stackPath } from "../releases/path.ts";
import { blobName, Layout, manifestName, stackFileName } from "./layout.ts";
import { loadManifestOf, omissionsOf, readmeOf, restoreScriptOf } from "./readme.ts";
import { type Bytes, type Entry, entriesOf, packEntries, partsOf } from "./tar.ts";

interface ExportOptions {
  readonly name: string;
  readonly withSecrets: boolean;
  readonly quiet: boolean;
  readonly signal: AbortSignal;
}

const ownerOnly = 0o600;

export async function* writeExport(
  { name, withSecrets, quiet, signal }: ExportOptions,
  context: CommandContext,
): AsyncGenerator<Uint8Array, ArchiveOutcome, void> {
  const { client, io } = context;
  const route = stackPath(name, withSecrets ? "export-secrets" : "export");
  const { body } = await client.stream(route, { signal, isEndless: true }, "POST");
  const pieces = followArchive(body, { io, quiet });
  /** The next archive or blob of the stream. An empty chunk ends it. */
  async function* member(): Bytes {
    for (;;) {
      const { done, value } = await pieces.next();
      if (done) throw new CliError("unexpected response from the daemon to the export request");
      if (value.length === 0) return;
      yield value;
    }
  }
  const stack = (await json(member())) as StackExport;
  const layout = new Layout(stack);
  const docker = new ReversedFile(stack, layout, "docker");
  const time = new Date(io.now());
  let outcome: ArchiveOutcome | undefined;
  // The stream's members come in this order: the data of volumes, the nodes' files, and the blobs of images.
  async function* entries(): AsyncGenerator<Entry> {
    yield* textEntries(stack, layout, docker, time);
    for (const { Parts } of layout.manifest.Data) yield* partsOf(Parts, member());
    for (const { Name, Content } of stack.Sources)
      if (Content === "files") yield* nodeFiles(member(), Name, layout.paths.get(Name) ?? "");
    for (const [digest, size] of new Map(stack.Images.flatMap(({ Blobs }) => Object.entries(Blobs))))
      yield { header: { name: blobName(digest), size }, content: pipeline(member(), createGunzip(), () => {}) };
    const last = await pieces.next();
    if (!last.done) throw new CliError("unexpected response from the daemon to the export request");
    outcome = last.value;
    for (const each of layout.sent) yield* sentFiles(each, name, context);
  }
  yield* packEntries(name, entries(), time);
  const Warnings = [...omissionsOf(stack, docker), ...(outcome?.Warnings ?? [])];
  return { NodeID: "", Hostname: "", ...outcome, Warnings };
}

function* textEntries(stack: StackExport, layout: Layout, docker: ReversedFile, time: Date): Generator<Entry> {
  const { manifest } = layout;
  const file = (name: string, content: string, mode = ownerOnly): Entry => ({ header: { name, mode }, content });
  yield file("README.md", readmeOf(stack, docker, time), 0o644);
  yield file("restore.sh", restoreScriptOf(manifest, docker), 0o755);
  yield file(manifestName, `${JSON.stringify(manifest, undefined, 2)}\n`);
  yield file("compose.yaml", docker.text);
  yield file(stackFileName, new ReversedFile(stack, layout, "skep").text);
  for (const name of ["env", "secrets", "configs"]) yield { header: { name, type: "directory", mode: 0o700 } };
  for (const [name, text] of docker.envFiles) yield file(name, text);
  if (manifest.Images.length > 0) yield file("images/manifest.json", loadManifestOf(manifest));
  for (const [path, { kind, name, ...attributes }] of docker.payloadFiles) {
    const { Data } = stack.Payloads.find(({ Kind, Name }) => Kind === kind && Name === name) ?? {};
    if (Data !== undefined) yield { header: { name: path, ...attributes }, content: Buffer.from(Data, "base64") };
  }
}

/** The node's archive has the whole path in each name. */
async function* nodeFiles(archive: Bytes, source: string, path: string): AsyncGenerator<Entry> {
  const moved = (name: string): string => {
    const rest = withPlainSlashes(`/${name}`).slice(withPlainSlashes(source).length);
    if (rest.split("/").includes("..")) throw new CliError(`a node sent an invalid name for ${source}`);
    return `${path}${rest}`;
  };
  for await (const { header, content } of entriesOf(archive)) {
    const { type, size, mode, uid, gid, mtime, linkname } = header;
    const name = moved(header.name);
    const link = linkname && { linkname: type === "link" ? moved(linkname) : linkname };
    if (type === "file") yield { header: { name, type, size, mode, uid, gid, mtime }, content };
    else {
      await Array.fromAsync(content);
      if (["directory", "symlink", "link"].includes(type))
        yield { header: { name, type, mode, uid, gid, mtime, ...link } };
    }
  }
}

/** Yields the project files that a deploy has uploaded, which are downloaded from the managers. */
async function* sentFiles({ image, path, user }: Layout["sent"][number], stack: string, context: CommandContext) {
  const contents = await downloadContents({ name: image, stack }, context);
  if (contents === undefined) throw new CliError(`the managers no longer have the project files ${image}`);
  const [uid = 0, gid = 0] = user.split(":").map((id) => Number(id) || 0);
  const headerOf = (name: string, mode: number) => ({ name: name ? `${path}/${name}` : path, mode, uid, gid });
  const stored: IndexedFile[] = [];
  // Each directory comes before its entries.
  for (const [name, { type, mode, content }] of [...contents.entries].sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (isStored(content)) stored.push(content);
    else if (type === "file") yield { header: headerOf(name, mode), content: bytesOf(content) };
    else
      yield {
        header: { ...headerOf(name, mode), type, ...(type === "symlink" && { linkname: String(bytesOf(content)) }) },
      };
  }
  // The content of these files is still on the managers. It arrives as one stream, which `restOf` cuts into files.
  const chunks = storedChunks(stored, contents, context);
  async function* restOf(first: FileChunk<IndexedFile>): Bytes {
    for (let chunk: typeof first | void = first; chunk; chunk = chunk.isLast ? undefined : (await chunks.next()).value)
      yield chunk.bytes;
  }
  for await (const first of chunks)
    yield { header: { ...headerOf(first.file.name, first.file.mode), size: first.file.size }, content: restOf(first) };
}
