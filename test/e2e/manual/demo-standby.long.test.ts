// `npm run demo:standby` checks each of its own steps.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";

onRealHosts(...needs(["btrfs", "rsync", "postgres"], "the demo of a standby"), () => {
  test("shows a database that survives its host", async () => {
    const { stdout } = await promisify(execFile)(process.execPath, ["scripts/demo-standby.ts"], { timeout: 400_000 });
    console.log(stdout);
    expect(stdout).toMatch(/restored the standby on h1[^]*orders have survived[^]*All 4 steps were seen/);
  });
});
