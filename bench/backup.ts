// Compares `backup run` with a local copy plus plain restic, on a volume of which 1 % changes. Both use the same S3 server.
// It also compares the daemon's memory during backups of that volume and of a volume with a tenth of its size.
//   npm run bench -- backup [--rounds 5] [--megabytes 1000]
// Exits 1 when a bar is missed. Meant for a quiet machine.

import { randomBytes, randomInt } from "node:crypto";
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { BackupSwarm } from "../test/e2e/support/backup-swarm.js";
import type { Target } from "../test/e2e/support/bucket.js";
import { busybox, realHosts } from "../test/e2e/support/index.js";
import { median } from "./support/cluster.js";
import { align } from "./support/report.js";

const { values: flags } = parseArgs({
  options: { rounds: { type: "string", default: "5" }, megabytes: { type: "string", default: "1000" } },
});
const [rounds, megabytes] = [Number(flags.rounds), Number(flags.megabytes)];
const files = 10;
const ratioMax = 1.5;
/** The heap varies by this much without any backup. */
const growthMibMax = 20;

interface Volume {
  readonly name: string;
  readonly fileBytes: number;
}

const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
const swarm = await BackupSwarm.start([busybox]);
try {
  await compare(await swarm.server.startS3());
} finally {
  await swarm.hosts.end();
}

async function compare(target: Target): Promise<void> {
  await swarm.init(target);
  const small = await startVolume("small", megabytes / 10);
  const smallMib = await peakMibDuring(async () => {
    for (let round = 1; round <= rounds; round++) await secondsOf(small, () => swarm.skep("backup run -q small"));
  });
  const large = await startVolume("large", megabytes);
  const plain = (script: string) => {
    const env = { ...target.env, RESTIC_REPOSITORY: `${target.url}/plain`, RESTIC_PASSWORD: "plain" };
    const command = ["sh", "-ec", `cd "$0"; ${script}`, swarm.worker.folder, swarm.pathOf(large.name)];
    return swarm.worker.exec(command, { env, timeoutMs: 600_000 });
  };
  const copyAndSave = () => plain('cp --archive --reflink=auto "$1" copy; restic backup -q copy; rm -r copy');
  await plain("restic init");
  await copyAndSave();
  const [own, peer]: [number[], number[]] = [[], []];
  const largeMib = await peakMibDuring(async () => {
    for (let round = 1; round <= rounds; round++) {
      own.push(await secondsOf(large, () => swarm.skep("backup run -q large")));
      // Each side uploads only one round's changes.
      peer.push(await secondsOf(undefined, copyAndSave));
      console.log(`round ${round}: Skep ${own.at(-1)?.toFixed(2)} s, plain ${peer.at(-1)?.toFixed(2)} s`);
    }
  });
  const ratio = median(own) / median(peer);
  const verdict = (isMet: boolean): string => (isMet ? "met" : "MISSED");
  const rows = [
    ["measure", "Skep", "compared with", "bar"],
    [
      `${megabytes} MB, 1 % changed`,
      `${median(own).toFixed(2)} s`,
      `cp and restic: ${median(peer).toFixed(2)} s`,
      `${ratio.toFixed(2)}× ≤ ${ratioMax}× ${verdict(ratio <= ratioMax)}`,
    ],
    ...["leader", "worker"].map((name, at) => {
      const [before = 0, after = 0] = [smallMib[at], largeMib[at]];
      const bar = `< ${growthMibMax} MiB more ${verdict(after - before < growthMibMax)}`;
      return [
        `most memory of the ${name}`,
        `${after.toFixed(0)} MiB`,
        `a tenth of the data: ${before.toFixed(0)} MiB`,
        bar,
      ];
    }),
  ];
  console.log(`\n${align(rows)}`);
  if (rows.flat().some((cell) => cell.includes("MISSED"))) process.exitCode = 1;
}

async function startVolume(name: string, totalMegabytes: number): Promise<Volume> {
  const fileBytes = Math.round((totalMegabytes * 1e6) / files);
  await swarm.serve(name, busybox.name, "sleep", "99999");
  for (let file = 0; file < files; file++) writeFileSync(join(swarm.pathOf(name), `f${file}`), randomBytes(fileBytes));
  await swarm.skep(`backup run -q ${name}`);
  return { name, fileBytes };
}

/** First changes 1 % of each file of `volume`, and lets the disk and the leader's own restic finish. */
async function secondsOf(volume: Volume | undefined, work: () => Promise<unknown>): Promise<number> {
  for (let file = 0; volume && file < files; file++) {
    const bytes = randomBytes(Math.round(volume.fileBytes / 100));
    const descriptor = openSync(join(swarm.pathOf(volume.name), `f${file}`), "r+");
    writeSync(descriptor, bytes, 0, bytes.length, randomInt(volume.fileBytes - bytes.length));
    closeSync(descriptor);
  }
  const rest =
    "sync; calm=0; while [ $calm -lt 10 ]; do sleep 0.2; calm=$((calm + 1)); pgrep -x restic && calm=0; done; :";
  await swarm.manager.exec(["sh", "-c", rest], { timeoutMs: 600_000 });
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

/** Of each daemon, without restic. */
async function peakMibDuring(work: () => Promise<void>): Promise<readonly number[]> {
  const mibOf = (pid: number | undefined): number =>
    Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1]) / 1024;
  let peaks = [0, 0];
  const timer = setInterval(() => {
    peaks = swarm.hosts.all.map(({ daemon }, at) => Math.max(peaks[at] ?? 0, mibOf(daemon.pid)));
  }, 100);
  await work().finally(() => clearInterval(timer));
  return peaks;
}
