// Installs Skep from a Git URL, which installs its dependencies and builds it. pack.test.ts checks the package itself.

import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { needs } from "../../support/programs.js";
import { Installation, installMs } from "../support/installed.js";
import { mainJob } from "../support/installed-main-job.js";
import { run } from "../support/process.js";

const folder = mkdtempSync(join(tmpdir(), "skep-from-git-"));

afterAll(() => rmSync(folder, { recursive: true }));

describe(...needs(["git"], "npm install --global of a git repository"), () => {
  const installation = new Installation(join(folder, "cloned"));

  beforeAll(async () => {
    const repository = join(folder, "repository");
    await run(["sh", "-ec", copyAsRepository, "sh", repository]);
    await installation.install("--allow-git=all", `git+file://${repository}`);
  }, installMs);

  test("has each file that goes into a host's package", () => {
    const { programs, files, topLevelFiles, architectures } = JSON.parse(
      readFileSync(installation.file("packaging/contents.json"), "utf8"),
    );
    const paths = [...programs, ...files, ...topLevelFiles, architectures.amd64.addon, architectures.arm64.addon];
    expect(paths.filter((path) => !existsSync(installation.file(path)))).toEqual([]);
  });

  test("installs a folder of its own that does the main job", async () => {
    expect(statSync(installation.file("dist/daemon.js")).isFile()).toBe(true);
    await mainJob(installation);
  });
});

/** Copies the checkout, including changes that are not committed. */
const copyAsRepository = `
  mkdir "$1"
  git ls-files --cached --others --exclude-standard -z | xargs -0 sh -c 'for path; do [ ! -e "$path" ] || printf "%s\\0" "$path"; done' sh |
    tar --null -T - -cf - | tar -xf - -C "$1"
  cd "$1"
  git init -q
  git add -A
  git -c user.name=test -c user.email=test@localhost commit -qm all
`;
