// Real processes. Perl stands for a container's first process: it adopts orphans, and prints those that a signal killed.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { killCommand } from "../../src/worker/host/kill-command.ts";
import { familyOf, processes } from "../../src/worker/host/processes.ts";
import { needs } from "../support/programs.ts";
import { newDirectory } from "../support/project-files.ts";

const prctl = process.arch === "arm64" ? 167 : 157;
const first = `use POSIX; syscall(${prctl}, 36, 1); $SIG{CHLD} = sub {};
$own = fork or do { setsid; exec @ARGV };
while (($pid = wait) > 0) { print "orphan" if $pid != $own && $? & 127 }`;
const stubborn = "perl -e '$SIG{INT} = sub { exit }; sleep 100'";

describe(...needs(["perl"], "a killed command takes no further step"), () => {
  test.each([
    ["sh", "cat | cat", 3, false],
    ["bash", "cat | cat", 3, false],
    ["sh", `cat | ${stubborn}`, 3, false],
    ["bash", `cat | ${stubborn}`, 3, false],
    ["bash", "flock lock sh -c 'cat; touch next'", 4, false],
    ["sh", "trap '' INT; cat | cat", 3, true],
    ["bash", "read line < <(sleep 100; :)", 3, true],
  ])("%s -c %j", async (shell, step, count, leavesOrphans) => {
    const cwd = newDirectory();
    // With a socket as its input, Bash may read ~/.bashrc, whose processes would pass for those of the command.
    const env = { ...process.env, HOME: cwd };
    const server = spawn("perl", ["-e", first, shell, "-c", `${step}; : > next; touch next`], { cwd, env });
    onTestFinished(() => void server.kill("SIGKILL"));
    const output = text(server.stdout);
    const family = async () => {
      const all = await processes();
      return familyOf(
        all.filter(({ parent, pid, session }) => parent === server.pid && pid === session),
        all,
      );
    };
    await expect
      .poll(async () => (await family()).filter(({ state }) => state === "S").length, { timeout: 20_000 })
      .toBe(count);
    const ended = once(server, "exit");
    const command = (await family()).find(({ parent }) => parent === server.pid);
    await killCommand(command ?? expect.unreachable(), server.pid ?? 0);
    await ended;
    expect([existsSync(join(cwd, "next")), (await output).includes("orphan")]).toEqual([false, leavesOrphans]);
  });
});
