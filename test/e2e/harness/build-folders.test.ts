import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { useBuildFolder } from "../support/build-folders.js";

test("the packages of a build stay, however old, until no process uses them and another build is made", () => {
  const cache = mkdtempSync(join(tmpdir(), "skep-builds-"));
  onTestFinished(() => rmSync(cache, { recursive: true }));
  const ended = spawnSync("true").pid;
  const made = (build: string, pid: number): string => {
    const folder = join(useBuildFolder(cache, build, pid), "deb");
    mkdirSync(folder);
    utimesSync(folder, 0, 0);
    return folder;
  };
  const folders = [made("used", process.pid), made("left", ended), made("present", ended)];
  useBuildFolder(cache, "present");
  expect(folders.map(existsSync)).toEqual([true, false, true]);
});
