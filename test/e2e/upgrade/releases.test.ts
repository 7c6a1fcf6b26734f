// The checkout opens what whole swarms of each release stored, and still offers each public name of the last
// one that the changelog does not retire. releases/ has the data and the scripts.

import { mkdtempDisposableSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { needs } from "../../support/programs.ts";
import { realHosts } from "../support/detect.ts";
import { run } from "../support/process.ts";
import { lastRelease } from "../support/release.ts";

const directory = "test/e2e/upgrade/releases";
const timeoutMs = 600_000;
const programs = ["curl", "restic", "rsync", "haproxy", "pebble", "wg", "wireguard-go"];

const releasesWith = (script: string): readonly string[] =>
  readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(`/${script}`) && !path.startsWith("lib/"))
    .map((path) => path.slice(0, -script.length - 1));

const stored = releasesWith("check.mjs");
/** The first part of stored.mjs reads everything that was stored. Its other parts and the release's own check take minutes. */
const isOperated = (release: string): boolean => process.env["SKEP_RELEASES"] === "all" || release === lastRelease;

// A script waits for half of its time. Without namespaces, all scripts would use the same loopback addresses.
vi.setConfig({ maxConcurrency: realHosts().ok ? 2 : 1 });

describe.concurrent(...needs(programs, "a release", { timeout: timeoutMs }), () => {
  test.each(stored)("%s: its data opens whole", async (RELEASE) => {
    const said = await runScript("stored.mjs", { RELEASE, ...(!isOperated(RELEASE) && { ONLY: "1" }) });
    expect(said).toMatch(/^ok +one manager alone reads all/m);
  });

  test.each(stored.filter(isOperated))("%s: its swarm goes on", async (release) => {
    expect(await runScript(`${release}/check.mjs`)).toContain("the fixture is readable");
  });

  test.each(releasesWith("surface.mjs"))("%s: its commands, routes and metrics are still there", async (release) => {
    const said = await runScript(`${release}/surface.mjs`);
    expect(said.match(/^ok +\d+ (routes|metrics)/gm), said).toHaveLength(2);
  });

  test.each(releasesWith("outputs.mjs"))(
    "%s: its Compose keys, outputs and log lines are still there",
    async (release) => {
      expect(await runScript(`${release}/outputs.mjs`)).toMatch(/^ok +\d+ outputs/m);
    },
  );
});

test("a name may be gone only if one entry after the last release names it", async () => {
  using checkout = mkdtempDisposableSync(join(tmpdir(), "skep-changelog-"));
  const entries = [
    "`swarm init` lost `--old`",
    "`node ls`, and --plain",
    "`Spec.Old`, `Runs` of `GET /skep/v1/jobs`, `it failed`",
  ];
  writeFileSync(join(checkout.path, "CHANGELOG.md"), `## Next\n${entries.join("\n")}\n## 0.10.0\n\`site ls\``);
  const { removalsIn } = await import(resolve(directory, "lib/changelog.mjs"));
  const isAnnounced: (name: string, detail?: string) => boolean = removalsIn(checkout.path);
  const named: readonly (readonly [string, string?])[] = [
    ["skep swarm init", "--old VALUE"],
    ["skep node ls"],
    ["SwarmSpec", "Old"],
    ["GET /skep/v1/cluster", "answer.Cluster.Spec.Old:string"],
    ["GET /skep/v1/jobs"],
    ["GET /skep/v1/jobs", "answer[].Runs[].ID:string"],
    ["log lines", "it failed"],
  ];
  const others: typeof named = [
    ["skep swarm init", "--older"],
    ["skep swarm init", "--ol"],
    ["skep node ls", "--old"],
    ["skep node ls", "--plain"],
    ["skep site ls"],
    ["ServiceSpec", "Mode.Old"],
    ["GET /skep/v1/jobs/{id}"],
    ["GET /skep/v1/jobs", "answer[].Name:string"],
    ["GET /skep/v1/cluster", "Old:string"],
    ["kinds of problems", "drill"],
  ];
  expect([...named, ...others].filter(([name, detail]) => isAnnounced(name, detail))).toEqual(named);
});

/** Prints each step that the script skipped or repeated. Where real hosts are required, it may skip none. */
async function runScript(script: string, env = {}): Promise<string> {
  const { stdout } = await run([`${directory}/run.sh`, script, process.env["SKEP_CHECKOUT"] ?? "."], {
    timeoutMs,
    env,
  });
  for (const line of stdout.match(/^(skip|again) .*/gm) ?? []) console.log(line);
  if (process.env["SKEP_REAL_HOSTS"] === "required") expect(stdout).not.toMatch(/^skip /m);
  return stdout;
}
