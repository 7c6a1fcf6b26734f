// bin/skep starts Node with a heap that suits the host's memory.

import { execFile } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

const daemon = ["daemon", "--data-dir", "a b"];
let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "skep-heap-"));
  // This stands in for node and prints its arguments.
  writeFileSync(join(directory, "node"), '#!/bin/sh\nprintf "%s\\n" "$@"\n');
  chmodSync(join(directory, "node"), 0o755);
  // A link, as npm installs it.
  symlinkSync(resolve("bin/skep"), join(directory, "skep"));
});
afterAll(() => rmSync(directory, { recursive: true }));

function started(
  memory: string,
  args = daemon,
  { link = "skep", NODE_OPTIONS = "" } = {},
): Promise<{ readonly args: readonly string[]; readonly said: string }> {
  const env = { PATH: `${directory}${delimiter}${process.env["PATH"]}`, SKEP_MEMORY_MIB: memory, NODE_OPTIONS };
  return new Promise((done) => {
    execFile(join(directory, link), args, { env }, (_error, stdout, stderr) =>
      done({ args: stdout.trimEnd().split("\n"), said: stderr }),
    );
  });
}

const command = ["--", resolve("bin/skep.js"), ...daemon];

describe("skep starts node", () => {
  test.each([
    { memory: "512", heap: ["--max-semi-space-size=5", "--max-old-space-size=384"] },
    { memory: "980", heap: ["--max-semi-space-size=8", "--max-old-space-size=735"] },
    { memory: "1950", heap: ["--max-semi-space-size=16", "--max-old-space-size=1462"] },
    { memory: "3900", heap: ["--max-semi-space-size=32"] },
    { memory: "64000", heap: ["--max-semi-space-size=32"] },
  ])("on a host of $memory MiB with $heap", async ({ memory, heap }) => {
    expect((await started(memory)).args).toEqual([...heap, ...command]);
  });

  test("with what the kernel says when nothing is given", async () => {
    const { args } = await started("");
    expect(args[0]).toMatch(/^--max-semi-space-size=\d+$/);
    expect(args.slice(-command.length)).toEqual(command);
  });

  test("without heap sizes for other commands", async () => {
    expect((await started("512", ["node", "ls"])).args).toEqual(["--", resolve("bin/skep.js"), "node", "ls"]);
  });

  test.each(["1g", "-5", "0"])("not with a memory of %s", async (memory) => {
    const { args, said } = await started(memory);
    expect(args).toEqual([""]);
    expect(said).toBe(`SKEP_MEMORY_MIB=${memory}: must be a number of MiB, as 1024\n`);
  });
});
