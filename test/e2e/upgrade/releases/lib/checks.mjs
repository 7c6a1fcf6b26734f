// What each check.mjs uses. It prints one line for each check, and its exit code is 1 if a check failed.
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { absent, Hosts } from "./hosts.mjs";
import { Outside } from "./outside.mjs";
import { differences, without } from "./state.mjs";

const [script, checkout, place] = process.argv.slice(1);
const isAlone = place === "alone";
const directory = fs.mkdtempSync(path.join(os.tmpdir(), "skep-fixture-"));
// The CLI must not run bytecode that another checkout has cached.
process.env.XDG_CACHE_HOME = directory;
let failed = 0;

export const fixture = path.join(path.dirname(script), process.env.RELEASE ?? "");

/** What a release has shown wrongly, or shows no longer: the key, its recorded value, and today's. */
const corrections = [
  // No fixture has chosen `--verify restore`, so that value stands for the default.
  ["Verify", "restore", "load"],
  ["Defaults", "0.10", undefined],
];
/** 0.1 and 0.2 showed their default heartbeat of 1 s as 5 s. */
const firstCorrections = [
  ["HeartbeatPeriod", 5e9, 1e9],
  ["VIP", "<nil>", ""],
];

export function manifestOf(name) {
  const text = fs.readFileSync(path.join(fixture, `${name}.json`), "utf8");
  const parse = (rows) =>
    JSON.parse(
      text,
      (key, value) => (rows.find((row) => row[0] === key && row[1] === value) ?? [key, value, value])[2],
    );
  const manifest = parse(corrections);
  if (!manifest.swarm) return manifest;
  // The manifests of 0.1 and 0.2 are the state itself.
  const flat = parse(firstCorrections);
  // The label `end` is their last write, which may not be committed.
  for (const { Spec } of Object.values(flat.nodes)) delete Spec.Labels?.end;
  return { ...flat, state: without(flat, ["checkout", "tokenOfOldRoot", "unlockKey", "oldUnlockKey", "backupKey"]) };
}

/** `body` returns a line for each fault. */
export async function check(what, body) {
  const from = performance.now();
  try {
    const found = (await body()) ?? [];
    if (found.length > 0) throw new Error(`\n      ${found.join("\n      ")}`);
    console.log(`ok    ${what} (${Math.round(performance.now() - from)} ms)`);
  } catch (error) {
    failed++;
    console.log(`FAIL  ${what}: ${error.message}`);
  }
}

/** Says so, if the check cannot run here. `root` stands for namespaces of its own. */
export function skips(what, ...needs) {
  const facts = {
    root: isAlone,
    "x86-64": process.arch === "x64",
    "a loop device": fs.existsSync("/dev/loop-control"),
    "a machine without a daemon": !fs.existsSync("/var/lib/skep") && !fs.existsSync("/run/skep"),
  };
  const lacking = needs.filter((need) => !(facts[need] ?? absent(need).length === 0));
  if (lacking.length > 0) console.log(`skip  ${what}: it needs ${lacking.join(" and ")}`);
  return lacking.length > 0;
}

/** Unpacks the archive, and starts the nodes `kept` for the time of `body`. */
export async function opened(part, archive, kept, body) {
  // ONLY=2 runs only the second part, and so on.
  if (process.env.ONLY && Number(process.env.ONLY) !== part) return;
  const at = fs.mkdtempSync(path.join(directory, "c-"));
  if (archive) execFileSync("tar", ["-C", at, "--numeric-owner", "-xzf", path.join(fixture, archive)]);
  const target = path.join(fixture, "target.tar.gz");
  const hosts = new Hosts(checkout, at);
  const outside = await Outside.start(at, fs.existsSync(target) && target);
  try {
    await Promise.all(kept.map((name) => hosts.start(name)));
    await body(hosts, outside);
  } catch (error) {
    failed++;
    console.log(`FAIL  part ${part}: ${error.message}`);
    for (const name of kept)
      console.log(`      ${name}: ${fs.existsSync(hosts.log(name)) ? hosts.tail(name, 4) : "no log"}`);
  } finally {
    await hosts.stopAll();
    await outside.stop();
  }
}

export const each = (rows, change) =>
  Object.fromEntries(Object.entries(rows ?? {}).map(([name, row]) => [name, change(row)]));
/** What was there has to be there; more than that may have come with a newer version. */
export const lost = (was, is) =>
  differences(was, is, Infinity)
    .filter((line) => !/: was undefined, /.test(line))
    .slice(0, 20);
export const expected = (what, is, wanted) =>
  JSON.stringify(is) === JSON.stringify(wanted)
    ? []
    : [`${what}: ${JSON.stringify(is)}, not ${JSON.stringify(wanted)}`];

export function finish() {
  // An engine leaves a mount behind. It ends with the namespaces, as does the whole directory.
  if (!isAlone) fs.rmSync(directory, { recursive: true, force: true });
  console.log(failed === 0 ? "the fixture is readable" : `${failed} failed`);
  process.exit(failed === 0 ? 0 : 1);
}
