// Rejects a build that would copy an empty submodule or a Git LFS pointer, because such a build usually succeeds.

import { isAbsolute, join, resolve } from "node:path";
import { decodeLeniently, escapeControls, listSome } from "../../base/index.ts";
import type { StackBuild } from "../../compose/index.ts";
import { CliError } from "../errors.ts";
import type { Io } from "../io.ts";
import { emptySubmoduleText, Git, lfsPointerText } from "../project-files/index.ts";
import { readTextFile } from "../text-file.ts";
import { dockerfileName, dockerfileOf, textsIn } from "./bases.ts";
import { pathsInDockerfile } from "./dockerfile.ts";
import { covers, isIgnored } from "./patterns.ts";

export async function requireCompleteCheckout(builds: Iterable<StackBuild>, io: Io): Promise<void> {
  const git = new Git(io);
  for (const build of builds) {
    // Only a local directory can be checked. Any other context, such as a Git URL, is skipped.
    const text = isAbsolute(build.context) ? await missingContent(build, git, io) : undefined;
    if (text)
      throw new CliError(`cannot build ${build.key}: ${text}. If the image does not need it, add it to .dockerignore.`);
  }
}

async function missingContent(build: StackBuild, git: Git, io: Io): Promise<string | undefined> {
  const { context, section } = build;
  const checkout = await git.inspect(context);
  // These paths are relative to the build context, and "" is the context itself.
  const submodules = checkout?.emptySubmodules ?? [];
  const pointers = (await checkout?.lfsPointers()) ?? [];
  if (submodules.length + pointers.length === 0) return undefined;

  const dockerfile = await dockerfileOf(build, [], io);
  const target = typeof section["target"] === "string" ? section["target"] : undefined;
  const sources = pathsInDockerfile(dockerfile, { target, args: textsIn(build, "args") });
  const read = (name: string) => readTextFile(resolve(context, name), io, decodeLeniently);
  const dockerignore = await read(`${dockerfileName(build)}.dockerignore`)
    .catch(() => read(".dockerignore"))
    .catch(() => "");
  const isCopied = (path: string): boolean =>
    sources.some((source) => covers(source, path)) && !isIgnored(dockerignore, path);
  const list = (names: readonly string[]) =>
    escapeControls(
      listSome(
        names.map((name) => name || context),
        3,
      ),
    );

  // Some Dockerfiles fetch the content themselves.
  const fetches = (command: RegExp): boolean => command.test(dockerfile.replace(/^\s*#.*/gm, ""));
  // `theme/*` copies or ignores a submodule as `theme` does, so the test is on a file within it.
  const empty = submodules.filter((name) => name === "" || isCopied(join(name, "file")));
  if (empty.length > 0 && !fetches(/submodule\s+update/)) return emptySubmoduleText(list(empty));
  const copied = pointers.filter(isCopied);
  return copied.length > 0 && !fetches(/lfs\s+(pull|fetch)/) ? lfsPointerText(list(copied)) : undefined;
}
