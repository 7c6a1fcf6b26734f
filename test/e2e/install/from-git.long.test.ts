// Installs Skep from a Git URL, which installs its dependencies and builds it. pack.test.ts checks the package itself.

import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { needs } from "../../support/programs.js";
import { startHosts, web } from "../support/index.js";
import { Installation, installMs } from "../support/installed.js";
import { mainJob } from "../support/installed-main-job.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { run } from "../support/process.js";
import { Rental, rentalPrograms } from "../support/rented/index.js";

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

  onRealHosts(...needs(rentalPrograms, "on a laptop"), () => {
    test("sets up a server without Docker, deploys a Compose file, and starts over", { timeout: 600_000 }, async () => {
      await using hosts = await startHosts(1, { images: [] });
      const rental = await Rental.start(hosts, {}, installation);
      const { address } = hosts.host(1);
      await rental.mirror.publish({ ...web("1"), name: "nginx:latest" });
      writeFileSync(join(rental.project, "compose.yaml"), "services: {web: {image: nginx, ports: ['8080:80']}}");
      const setUp = async () => {
        await rental.type(`skep swarm init ssh://root@${address}`);
        await rental.type("skep compose up -d --wait");
        expect(await rental.type(`curl http://${address}:8080`)).toContain("web 1 on");
      };
      await setUp();
      await rental.type(`skep -H ssh://root@${address} swarm leave --force`);
      await setUp();
    });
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
