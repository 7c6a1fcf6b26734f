// The files in which the sites and the access log outlast a restart of the daemon. Later releases must read them.

import { writeFileSync } from "node:fs";
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { SiteChange } from "../../../gen/skep/v1/sites.ts";
import { sealSite, unsealRules, unsealSite } from "../../../model/index.ts";
import type { SiteSet } from "../proxy.ts";

export const sitesFile = "sites";
const logFile = "access.log";

export async function saveSites(root: string, set: SiteSet): Promise<void> {
  const whole = { number: 0, whole: true, isContinued: false, removedSites: [], removedCertificates: [] };
  const rules = set.rules && { changed: [...set.rules], removed: [] };
  const bytes = SiteChange.encode({ ...whole, ...set, sites: set.sites.map(sealSite), rules }).finish();
  await writeFile(join(root, `${sitesFile}.part`), bytes, { mode: 0o600 });
  await rename(join(root, `${sitesFile}.part`), join(root, sitesFile));
}

export async function savedSites(root: string): Promise<SiteSet> {
  const { sites, certificates, settings, rules } = SiteChange.decode(await readFile(join(root, sitesFile)));
  // The routes of a site with access rules are *sealed*: stored in a field that an older version does not read. If the
  // file lacks the rules, those routes stay sealed, and so closed, until the leader sends the rules.
  return {
    sites: rules ? sites.map(unsealSite) : sites,
    certificates,
    settings,
    rules: rules?.changed.map(unsealRules),
  };
}

/** Writes at once, because the daemon is ending. */
export function saveLog(root: string, lines: readonly string[]): void {
  try {
    writeFileSync(join(root, logFile), lines.join("\n"), { mode: 0o600 });
  } catch {
    // The next daemon still gets the lines in HAProxy's ring.
  }
}

export async function takeSavedLog(root: string): Promise<readonly string[]> {
  const text = await readFile(join(root, logFile), "latin1").catch(() => "");
  await rm(join(root, logFile), { force: true });
  return text.split("\n");
}
