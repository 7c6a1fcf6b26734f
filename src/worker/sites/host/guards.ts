// Keeps a protected site closed when the running HAProxy cannot enforce its access rules.
//
// For example, a user adds a password to the public site `a.test`:
//
// 1. The daemon starts a new HAProxy process, which fails. The old process keeps serving `a.test` without the password.
// 2. `closingCommands` compares the new access rules with the list in the old process's directory, and finds one
//    missing.
// 3. It returns a `del map` command for each route of `a.test`. The site then responds with 404, but still serves ACME
//    challenges.
//
// After a successful reload, `lacksBcrypt` logs in with a known password, to detect an HAProxy that cannot verify any.

import { readFile } from "node:fs/promises";
import { get } from "node:http";
import { join } from "node:path";
import { checkerFile, guardsFile, jailDirectory } from "../config.ts";
import type { SiteSet } from "../proxy.ts";
import { guardLines } from "../rules/checks.ts";
import { trialLogin } from "../rules/passwords.ts";
import { checkedSites } from "../site-checks.ts";

const trialMs = 5_000;

/** Whether the process refuses a right password. Without an answer that is unknown, and wrong passwords fail anyway. */
export function lacksBcrypt(root: string): Promise<boolean> {
  const socketPath = join(root, jailDirectory, checkerFile);
  return new Promise((resolve) => {
    get({ socketPath, auth: trialLogin, agent: false, signal: AbortSignal.timeout(trialMs) })
      .on("response", (answer) => resolve(answer.resume().statusCode !== 204))
      .on("error", () => resolve(false));
  });
}

/** The commands that close each site whose newest guards the process in this directory lacks. Its challenges go on. */
export async function closingCommands(directory: string, set: SiteSet): Promise<readonly string[]> {
  const linesOf = async (file: string) => (await readFile(join(directory, file), "utf8").catch(() => "")).split("\n");
  const enforced = new Set(await linesOf(guardsFile));
  const lacking = guardLines({ ...set, sites: checkedSites(set.sites).sites }).filter((line) => !enforced.has(line));
  const names = new Set(lacking.map((line) => line.split(" ")[0]));
  const keys = (await linesOf("routes.map")).map((line) => line.split(" ")[0] ?? "");
  return keys.filter((key) => names.has(key.split("/")[0])).map((key) => `del map routes.map ${key}`);
}
