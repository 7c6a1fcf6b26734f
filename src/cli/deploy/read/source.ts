// Identifies the project in a directory by its Git repository, or else by the directory itself. The directory's name is
// not enough, because many are called `docker` or `app`.

import { createHash } from "node:crypto";
import type { StackSource } from "../../../docker/index.ts";
import type { Io } from "../../io.ts";
import { tryStat } from "../../project-files/entries.ts";
import { checkoutIdOf } from "../../project-files/git.ts";
import { runGit } from "../../releases/source.ts";

export async function readSource(directory: string, io: Io): Promise<StackSource> {
  const git = async (...args: readonly string[]): Promise<string | undefined> => {
    const result = await runGit(directory, args, io);
    return result?.code === 0 ? result.stdout.trim() : undefined;
  };
  const [location, remote, roots] = await Promise.all([
    git("rev-parse", "--is-shallow-repository", "--show-prefix"),
    git("config", "--get", "remote.origin.url"),
    git("rev-list", "--first-parent", "--max-parents=0", "HEAD"),
  ]);
  const [isShallow, prefix = ""] = location?.split("\n") ?? [];
  // A repository is known by its remote and by its first commit, which a shallow clone lacks. Each is hashed with the
  // project's subdirectory, because one repository may hold several projects.
  const marks = isShallow === undefined ? [] : [remote && repositoryPath(remote), isShallow === "false" && roots];
  return {
    Directory: directory,
    // Without a birth time, a new directory may have the inode of a deleted one.
    DirectoryID: tryStat(directory)?.birthtimeMs ? checkoutIdOf(directory) : "",
    RepositoryIDs: marks.flatMap((mark) =>
      mark ? createHash("sha256").update(`${mark}\0${prefix}`).digest("hex").slice(0, 16) : [],
    ),
  };
}

/** `owner/name`, which is the same over SSH and HTTPS, and has no credentials. */
function repositoryPath(url: string): string {
  const parts = url.replace(/(\.git)?\/*$/, "").split(/[/:]/);
  return parts.slice(-2).join("/").toLowerCase();
}
