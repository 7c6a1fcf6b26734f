// `skep compose cp`. The paths follow the rules of `docker cp`.

import { lstat, realpath, stat } from "node:fs/promises";
import { basename, dirname, join, posix } from "node:path";
import { escapeControls, messageOf } from "../../../base/index.ts";
import type { Outline } from "../../deploy/decide/keys.ts";
import { CliError, isNotFound } from "../../errors.ts";
import { ExecInterrupted } from "../service/exec-streams.ts";
import { ContainerFiles, type Found, type Input } from "./container-files.ts";
import { type Container, containersWith, isRunning, listContainers, notRunning, targetOf } from "./containers.ts";
import { extractTree, packTree } from "./cp-archive.ts";
import { requireMounted, withUnstartedContainer } from "./cp-unstarted.ts";
import type { ComposeCall, cpFlags } from "./flags.ts";
import { findProject } from "./project.ts";

type CopyCall = ComposeCall<typeof cpFlags>;

export async function cp(call: CopyCall): Promise<void> {
  const { flags, args } = call;
  const source = parsePath(args[0]);
  const target = parsePath(args[1]);
  if (source.service && target.service) throw new CliError("copying between services is not supported");
  const key = source.service ?? target.service;
  if (key === undefined) throw new CliError("unknown copy direction: write one path as SERVICE:PATH");
  const [first, ...others] = await findReplicas(await findProject(call), key, call);
  const slots = [first, ...others.filter(({ service }) => flags.all || !service.OneOffOf)];
  if (source.path === "-" && slots.length > 1)
    throw new CliError("stdin can be copied to only one replica: use --index");
  const copy = (files: ContainerFiles, check?: (path: string) => void) =>
    source.service
      ? download(files, source.path, target.path, call)
      : upload(files, source.path, target.path, call, check);
  // Without a container, a temporary one stands in, so only a path in a volume or a bind mount keeps what is written.
  const copyUnstarted = ({ service }: Container) =>
    withUnstartedContainer(service, call, (files) => copy(files, (path) => requireMounted(service, path)));
  try {
    for (const each of source.service ? [first] : slots)
      await (each.task.Status.ContainerStatus?.ContainerID
        ? copy(new ContainerFiles(targetOf(each), call)).catch((error: unknown) =>
            // The next start will replace this container, or its data has moved.
            each.service.Stopped && isNotFound(error) ? copyUnstarted(each) : Promise.reject(error),
          )
        : copyUnstarted(each));
  } catch (error) {
    const reason = error instanceof ExecInterrupted ? error.reason : messageOf(error);
    throw new CliError(escapeControls(`cannot copy ${args[0]} to ${args[1]}: ${reason}`), 1, error);
  }
}

/** The running containers, or else those of a service that has ended, is stopped, or was only created. */
async function findReplicas(
  project: Outline,
  key: string,
  { flags: { index }, client }: CopyCall,
): Promise<readonly [Container, ...Container[]]> {
  const all = containersWith(await listContainers(project, [], client), key, index);
  const running = all.filter(({ task }) => isRunning(task));
  const idle = all.filter(({ task, service }) => service.Stopped || task.Status.ContainerStatus?.ContainerID);
  const [first, ...others] = running.length > 0 ? running : idle;
  if (first === undefined) throw notRunning(key, index);
  return [first, ...others];
}

function parsePath(text = ""): { readonly service: string | undefined; readonly path: string } {
  // `web:/data` names a service. A text that starts with a dot, or has a slash before its colon, is a local path.
  const [, service, path = text] = /^([^./:][^/:]*):(.*)$/s.exec(text) ?? [];
  if (path === "") throw new CliError("the source and the destination must not be empty");
  return { service, path: service && !path.startsWith("/") ? `/${path}` : path };
}

async function download(files: ContainerFiles, source: string, target: string, { flags, io }: CopyCall): Promise<void> {
  const found = await files.stat(source, flags["follow-link"] === true || source.endsWith("/"));
  if (found.kind === undefined) throw new CliError("no such file or directory in the container");
  if (target === "-") return files.transfer({ operation: "read", path: found.path }, io.stdout);
  const existing = await stat(target).catch(() => undefined);
  const place = existing ? await realpath(target) : target;
  const root = destinationOf({ ...found, path: source }, { path: place, kind: existing && kindOf(existing) });
  await files.download({ operation: "read", path: found.path }, (archive) =>
    extractTree(archive, root, (name) =>
      io.stderr.write(`WARNING: skipped the special file ${escapeControls(name)}\n`),
    ),
  );
}

/** `check` may refuse the path that gets the files. */
async function upload(
  files: ContainerFiles,
  source: string,
  target: string,
  { flags, io }: CopyCall,
  check?: (path: string) => void,
): Promise<void> {
  const write = (path: string, input: Input) =>
    files.transfer({ operation: "write", path, chown: flags.archive }, io.stdout, input);
  if (source === "-") {
    check?.((await files.stat(target, true)).path);
    return write(target, (signal) => io.stdin.bytes(signal));
  }
  const local = flags["follow-link"] ? await realpath(source) : source;
  const existing = await files.stat(target, true);
  const root = destinationOf({ path: source, kind: kindOf(await lstat(local)) }, existing);
  check?.(root);
  // The parent of a volume may be read-only.
  const parent = existing.kind === "directory" ? existing.path : dirname(root);
  return write(parent, () => packTree(local, posix.relative(parent, root)));
}

const kindOf = (stats: { isDirectory(): boolean }): Found["kind"] => (stats.isDirectory() ? "directory" : "file");

/** The path that the source itself gets. `DIRECTORY/.` stands for the directory's content. */
function destinationOf(source: Found, target: Found): string {
  const name = basename(source.path);
  if (target.kind === "directory") return name === ".." ? target.path : join(target.path, name);
  if (source.kind === "directory" && target.kind === "file") throw new CliError("cannot copy a directory to a file");
  if (source.kind === "file" && target.path.endsWith("/")) throw new CliError("no such directory");
  return target.path;
}
