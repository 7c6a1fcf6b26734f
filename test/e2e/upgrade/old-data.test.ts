// The checkout opens what each release stored, and still offers what each release offered. No engine is needed.

import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { needs } from "../../support/programs.js";
import { skepProgram } from "../support/daemon.js";
import { type Answers, LoneManager, managerAddress, oldDataFolder, until } from "../support/old-data.js";
import { type Result, run } from "../support/process.js";

describe.each(readdirSync(oldDataFolder))("%s", (archive) => {
  test("the data folder opens whole, and the swarm goes on", async () => {
    const folder = await unpack(archive);
    await expectWhole(await start(folder), folder);
  });

  test("the backup is restored whole, and the swarm goes on", async () => {
    const folder = await unpack(archive);
    rmSync(join(folder, "data"), { recursive: true });
    const manager = await start(folder);
    const addresses = `--advertise-addr ${managerAddress} --listen-addr ${managerAddress}`;
    await manager.skep(`system restore ${addresses} ${join(folder, "backup")}`);
    await expectWhole(manager, folder);
  });
});

const largeData = resolve("../shared/upgrade");
const releases = existsSync(largeData) ? readdirSync(largeData) : [];
const timeoutMs = 240_000;
const surfaceStartsMax = 3;

describe.skipIf(releases.length === 0)(
  ...needs(["curl"], "the data of whole swarms (skipped where ../shared/upgrade is absent)"),
  () => {
    test.each(releases)(
      "the data folders and backups of %s open whole, and the swarm goes on",
      { timeout: timeoutMs },
      async (release) => {
        const copy = temporaryFolder();
        for (const name of readdirSync(join(largeData, release))) {
          const [from, to] = [join(largeData, release, name), join(copy, name)];
          if (name.endsWith(".json")) writeFileSync(to, withCorrectedAnswers(readFileSync(from, "utf8")));
          else cpSync(from, to);
        }
        const { stdout } = await run([join(copy, "check.sh"), resolve(".")], { timeoutMs });
        expect(stdout).toContain("the fixture is readable");
      },
    );

    const withSurface = releases.filter((release) => existsSync(join(largeData, release, "surface.sh")));
    const title = "each command, flag, route, field and metric of %s is still there";
    test.each(withSurface)(title, { timeout: surfaceStartsMax * timeoutMs }, async (release) => {
      const { code, stdout, stderr } = await compareSurface(release);
      expect(code, stdout + stderr).toBe(0);
      expect(stdout.match(/^ok +\d+ (commands|routes|metrics)/gm), stdout).toHaveLength(3);
    });
  },
);

/**
 * About one start in ten spreads the fixture's tasks evenly, also with the release that recorded it. A rebalance then
 * plans no move, and the fields of a move cannot show. A prune also deletes no version if a task got it
 * between the rotation and its rollback. So these results start the swarm again.
 */
async function compareSurface(release: string): Promise<Result> {
  for (let starts = 1; ; starts++) {
    const result = await run([join(largeData, release, "surface.sh"), resolve(".")], { timeoutMs, mayFail: true });
    const lacks = result.stdout.match(/(?<=^ +lacks ).*/gm) ?? [];
    const isChance =
      lacks.length > 0 && lacks.every((each) => /\/(rebalance\/plan: Moves|prune: VersionsDeleted)\[\]/.test(each));
    if (!isChance || starts === surfaceStartsMax) return result;
  }
}

async function expectWhole(manager: LoneManager, folder: string): Promise<void> {
  const recorded = JSON.parse(readFileSync(join(folder, "answers.json"), "utf8")) as Answers;
  expect(await manager.answers(Object.keys(recorded))).toMatchObject(recorded);
  await manager.skep("service rollback --detach web");
  await manager.skep("service scale --detach web=2");
  await until("two tasks of the earlier image run", async () => {
    const format = "--format {{.Image}}/{{.CurrentState}} --filter desired-state=running";
    expect(await manager.skep(`service ps ${format} web`)).toMatch(/^(web:1\/Running .*\n){2}$/);
    return true;
  });
}

async function start(folder: string): Promise<LoneManager> {
  const manager = await LoneManager.start(skepProgram, folder);
  onTestFinished(() => manager[Symbol.asyncDispose]());
  return manager;
}

async function unpack(archive: string): Promise<string> {
  const folder = temporaryFolder();
  await run(["tar", "--no-same-owner", "-xzf", join(oldDataFolder, archive), "-C", folder]);
  return folder;
}

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "skep-old-data-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Earlier releases showed a heartbeat of 5 s while it was 1 s, and a missing virtual address as `<nil>`. */
function withCorrectedAnswers(manifest: string): string {
  return manifest
    .replace(/(?<key>"HeartbeatPeriod": ?)5000000000\b/, "$<key>1000000000")
    .replace(/("VIP": ?)"<nil>"/g, '$1""');
}
