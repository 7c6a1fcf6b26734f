// Compares a backup after 1 % of the files have changed with that of plain restic, which keeps its cache. A volume has
// 2,000 directories, and each request to the S3 server waits 30 ms. Skep's backup of its own state is not counted.
//   npm run bench -- backup [--rounds 5] [--megabytes 1000,10000] [--wait] [--whole] [--beside COMMIT]
// --wait: waits for a line of input after the setup, because only the rounds need a quiet machine.
// --whole: compares a backup of new data, a check and a restore instead, at the first size. It also compares the
// daemon's memory during backups of that volume and of a volume with a tenth of its size.
// The floor is the least that Skep's way needs. With changes, that is three calls of restic: for the target's claim, a
// draft, and its tags. With new data, it is a flushed copy, its backup, and its removal.
// Exits 1 when a bar is missed.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { BackupSwarm } from "../test/e2e/support/backup-swarm.ts";
import type { Target } from "../test/e2e/support/bucket.ts";
import { busybox, realHosts } from "../test/e2e/support/index.ts";
import { besideOption, versionsOf } from "./support/beside.ts";
import { median } from "./support/cluster.ts";
import { align } from "./support/report.ts";
import type { Version } from "./support/side.ts";

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    megabytes: { type: "string", default: "1000,10000" },
    wait: { type: "boolean" },
    whole: { type: "boolean" },
    ...besideOption,
  },
});
const rounds = Number(flags.rounds);
const sizes = flags.megabytes.split(",").map(Number);
const [megabytes = 0] = sizes;
const directories = 2_000;
const ratiosMax = { changes: 1.5, whole: 1.3 };
/** The heap varies by this much without any backup. */
const growthMibMax = 20;

interface Cost {
  readonly seconds: number;
  readonly requests: number;
}

/** Of Skep, of plain restic and of the floor, by the name of the work. */
type Round = Record<string, readonly [Cost, Cost, Cost?]>;

/** A swarm that runs one version, with its own storage server. */
interface Setup extends Version {
  readonly swarm: BackupSwarm;
  readonly target: Target;
}

const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
const swarms: BackupSwarm[] = [];
try {
  const setups: Setup[] = [];
  for (const version of versionsOf(flags.beside)) setups.push(await setUp(version));
  const rows = flags.whole ? [] : await compareChanges(setups);
  if (flags.whole) for (const setup of setups) rows.push(...(await compareWhole(setup)));
  console.log(`\n${align([["", "Skep", "plain restic", "floor", "bar"], ...rows])}`);
  if (rows.some((row) => row[0]?.startsWith("skep,") && row.at(-1)?.includes("MISSED"))) process.exitCode = 1;
} finally {
  for (const { hosts } of swarms) await hosts.end();
}

async function setUp(version: Version): Promise<Setup> {
  const swarm = await BackupSwarm.start([busybox], ({ all }) => {
    for (const { daemon } of all) daemon.program = version.program;
  });
  swarms.push(swarm);
  const target = await swarm.server.startRelayedS3();
  await swarm.init(target);
  return { ...version, swarm, target };
}

async function compareChanges(setups: readonly Setup[]): Promise<string[][]> {
  const volumes = [];
  for (const setup of setups) {
    for (const size of sizes) {
      const name = `of${size}`;
      const { sh, plain, backUp } = await sidesOf(name, setup);
      const skep = () => setup.swarm.skep(`backup run -q ${name}`);
      // restic gives a new key as much work as the host does in half a second, so no two are made at once.
      await skep();
      await sh("restic init; restic -r $RESTIC_REPOSITORY-empty init");
      const path = setup.swarm.pathOf(name);
      // No round reads the unchanged files, so they compress well, which shortens the setup.
      write(path, size, 1, 16_384);
      await Promise.all([skep(), sh('restic -q backup "$1"')]);
      volumes.push({ work: `${setup.name}, 1 % of ${size} MB`, path, size, plain, backUp });
    }
  }
  console.log("The setup is done.");
  if (flags.wait) await once(process.stdin, "data").finally(() => process.stdin.destroy());
  const all: Round[] = [];
  for (let count = 1; count <= rounds; count++) {
    const round: Round = {};
    for (const { work, path, size, plain, backUp } of volumes) {
      write(path, size, 100);
      const costs = await backUp();
      write(path, size, 100);
      const floor = await plain(`--no-cache --no-lock -r $RESTIC_REPOSITORY-empty snapshots
        id=$(restic -q backup --json "$1" | sed -n 's/.*"snapshot_id":"\\([0-9a-f]*\\).*/\\1/p')
        restic -q tag --set=done "\${id:?}"`);
      round[work] = [...costs, floor];
    }
    console.log(JSON.stringify(round));
    all.push(round);
  }
  return costRows(all, ratiosMax.changes);
}

async function compareWhole(setup: Setup): Promise<string[][]> {
  const { swarm } = setup;
  await swarm.serve("small", busybox.name, "sleep", "99999");
  write(swarm.pathOf("small"), megabytes / 10, 1);
  const smallMib = await peakMibDuring(swarm, async () => {
    for (let round = 1; round <= rounds; round++) await swarm.skep("backup run -q small");
  });
  const all: Round[] = [];
  const largeMib = await peakMibDuring(swarm, async () => {
    for (let round = 1; round <= rounds; round++) all.push(await runRound(`large${round}`, setup));
  });
  return [
    ...costRows(all, ratiosMax.whole),
    ...["manager", "worker"].map((name, at) => {
      const growthMib = (largeMib[at] ?? 0) - (smallMib[at] ?? 0);
      const bar = `<= ${growthMibMax}: ${outcome(growthMib <= growthMibMax)}`;
      return [`${name}: more MiB than with a tenth`, growthMib.toFixed(0), "", "", bar];
    }),
  ].map(([work, ...cells]) => [`${setup.name}, ${work}`, ...cells]);
}

function outcome(isMet: boolean): string {
  return isMet ? "met" : "MISSED";
}

function costRows(all: readonly Round[], ratioMax: number): string[][] {
  const row = (work: string, unit: keyof Cost): string[] => {
    const sides = all[0]?.[work]?.keys().toArray() ?? [];
    const medians = sides.map((side) => median(all.map((round) => round[work]?.[side]?.[unit] ?? 0)));
    const [own = 0, peer = 0] = medians;
    const figures = [0, 1, 2].map((side) => medians[side]?.toFixed(unit === "seconds" ? 1 : 0) ?? "");
    const bar = `${(own / peer).toFixed(2)} <= ${ratioMax}: ${outcome(own <= ratioMax * peer)}`;
    return [`${work}: ${unit}`, ...figures, bar];
  };
  return Object.keys(all[0] ?? {}).flatMap((work) => [row(work, "seconds"), row(work, "requests")]);
}

/** Starts a service with an empty volume, and gives plain restic a repository for it. */
async function sidesOf(name: string, { swarm, target, program }: Setup) {
  const env = { ...target.env, RESTIC_REPOSITORY: `${target.url}/plain-${name}`, RESTIC_PASSWORD: "plain" };
  const sh = (script: string) => {
    const command = ["sh", "-ec", `cd "$0"; export RESTIC_CACHE_DIR=$0/cache; ${script}`, swarm.worker.directory];
    return swarm.worker.exec([...command, swarm.pathOf(name)], { env, timeoutMs: 600_000 });
  };
  const plain = (line: string) => costOf(swarm, `plain-${name}`, () => sh(`restic -q ${line}`));
  const options = { env: { SKEP_HOST: `unix://${swarm.manager.daemon.socketPath}` }, timeoutMs: 600_000 };
  const skep = (line: string) =>
    costOf(swarm, `volume-${name}`, () =>
      swarm.manager.exec([...program, "backup", ...line.split(" "), "-q", name], options),
    );
  const backUp = async () => [await skep("run"), await plain('backup "$1"')] as const;
  await swarm.serve(name, busybox.name, "sleep", "99999");
  return { sh, plain, skep, backUp };
}

/** Both sides begin with a repository that has one empty snapshot. */
async function runRound(name: string, setup: Setup): Promise<Round> {
  const { swarm } = setup;
  const { sh, plain, skep, backUp } = await sidesOf(name, setup);
  await sh("restic init; restic -r $RESTIC_REPOSITORY-floor init");
  await backUp();
  write(swarm.pathOf(name), megabytes, 1);
  const first = await backUp();
  const floor = await costOf(swarm, `plain-${name}-floor`, () =>
    sh('cp -a "$1" copy; sync -f copy; restic -q -r $RESTIC_REPOSITORY-floor backup copy; rm -r copy'),
  );
  // Skep checks only after a backup, so the check costs the difference.
  const [unchecked] = await backUp();
  const checked = await skep("run --check");
  const check = { seconds: checked.seconds - unchecked.seconds, requests: checked.requests - unchecked.requests };
  await sh('restic -q backup "$1"');
  const round: Round = {
    "backup of new data": [...first, floor],
    "check of all data": [check, await plain("check --read-data")],
    restore: [await skep("restore --as restored --node h2"), await plain("restore latest --target restored")],
  };
  console.log(name, JSON.stringify(round));
  await Promise.all([sh("rm -r restored"), swarm.remove("restored"), swarm.lose(name)]);
  return round;
}

/** Gives the file of every `step`th folder a new content. A file repeats its first `periodBytes`. */
function write(path: string, totalMegabytes: number, step: number, periodBytes = Number.POSITIVE_INFINITY): void {
  const length = Math.round((totalMegabytes * 1e6) / directories);
  for (let at = 0; at < directories; at += step) {
    const directory = join(path, `folder${at}`);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, "file"), Buffer.alloc(length, randomBytes(Math.min(length, periodBytes))));
  }
}

async function costOf(swarm: BackupSwarm, repository: string, work: () => Promise<unknown>): Promise<Cost> {
  await restThenCount(swarm);
  const startMs = performance.now();
  await work();
  const seconds = (performance.now() - startMs) / 1000;
  const counts = await restThenCount(swarm);
  // The volume's run reads the claim once, and so does the state's.
  return { seconds, requests: (counts[repository] ?? 0) + (counts["claims"] ?? 0) / 2 };
}

/** Lets the disk and the leader's own restic finish. Returns the requests since the last call. */
async function restThenCount(swarm: BackupSwarm): Promise<Record<string, number>> {
  const rest =
    "sync; calm=0; while [ $calm -lt 8 ]; do sleep 0.2; calm=$((calm + 1)); pgrep -x restic && calm=0; done; :";
  await swarm.manager.exec(["sh", "-c", rest], { timeoutMs: 600_000 });
  return swarm.server.relay({ delayMs: "30" });
}

/** Of each daemon, without restic. */
async function peakMibDuring(swarm: BackupSwarm, work: () => Promise<void>): Promise<readonly number[]> {
  const mibOf = (pid: number | undefined): number =>
    Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1]) / 1024;
  let peaks = [0, 0];
  const timer = setInterval(() => {
    peaks = swarm.hosts.all.map(({ daemon }, at) => Math.max(peaks[at] ?? 0, mibOf(daemon.pid)));
  }, 100);
  await work().finally(() => clearInterval(timer));
  return peaks;
}
