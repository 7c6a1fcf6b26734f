// Opens what 0.10 stored: a swarm of a plain `swarm init`, and one that had `--defaults latest`.
import fs from "node:fs";
import path from "node:path";
import { onLaptop } from "../a81e8b05/lib.mjs";
import { containerOf, moveToFixedDirectory } from "../e0a68b79/lib.mjs";
import { shell, startEngineOnDisk } from "../e4d4c45b/lib.mjs";
import { check, each, expected, finish, fixture, lost, manifestOf, opened, skips } from "../lib/checks.mjs";
import { addDataPath, until } from "../lib/hosts.mjs";
import { without } from "../lib/state.mjs";
import { leads, soon, startAfter } from "../lib/swarm-checks.mjs";
import { journalOf, logsOf, queueUp, read, requestsOf, siteLogOf, usageOf, warningsOf } from "./lib.mjs";

const [plain, latest] = ["plain", "latest"].map((name) => manifestOf(name));
const dayMs = 86_400_000;

/** An entry has the words with which it was stored. Those of the audit trail and of releases are worded when they are read. */
async function journalIsWhole(hosts, { journal, endedMs }) {
  const now = await journalOf(hosts);
  const isWordedLater = ({ ID, Release }) => !/^\d+$/.test(ID) || Release !== undefined;
  const stored = each(journal, (entry) => without(entry, isWordedLater(entry) ? ["Message"] : []));
  const repeats = Object.values(now).filter(
    ({ ID, Kind, Time }) => !journal[ID] && !["election", "problem"].includes(Kind) && Date.parse(Time) < endedMs,
  );
  // A new event of the same kind counts as a repeat of the old one. To the daemon, this machine's boot ID is another reboot.
  const recurs = ({ Kind, Action }) => ["election", "problem"].includes(Kind) || Action === "rebooted";
  const mayRecur = (line) => /\/(Count|LastTime): /.test(line) && recurs(journal[line.split("/")[1]]);
  return [
    ...lost(stored, now).filter((line) => !mayRecur(line)),
    ...repeats.map(({ Message }) => `recorded again: ${Message}`),
  ];
}

async function usageIsWhole(hosts, { series, usage }, seconds) {
  return lost(usage[seconds].series, await usageOf(hosts, series, usage[seconds].period, seconds));
}

const logsAreWhole = (hosts, { logs, logsSinceMs }) =>
  soon(async () => expected("the lines", await logsOf(hosts, "talker", logsSinceMs), logs), 60_000);

// 1. The swarm of a plain `swarm init`, as after a quick restart.
await opened(1, "plain.tar.gz", [], async (hosts, outside) => {
  await startAfter(hosts, plain, 0);
  await check("plain: `--log-retention 3d` and `--data-policy pin` survive", async () => {
    const { Spec } = await hosts.ask("m1", "GET", "/v1.47/swarm");
    return expected("the settings", [Spec.LogRetention, Spec.DataPolicy], ["3d", "pin"]);
  });
  await check("plain: the journal is whole, and nothing is recorded twice", () => journalIsWhole(hosts, plain));
  await check("plain: the usage of a service, a removed service and a node is whole, by the minute", () =>
    usageIsWhole(hosts, plain, 60),
  );
  await hosts.start("w1");
  await check("plain: the lines of two removed containers are whole", () => logsAreWhole(hosts, plain));
  await check("plain: the webhook does not hear of the old outage again", () => {
    const began = Object.values(plain.journal)
      .find(({ Action }) => Action === "leaderless")
      .Time.slice(0, 19);
    return outside.messages.map((message) => JSON.stringify(message)).filter((text) => text.includes(began));
  });
});

// 2. The same swarm after four days without a daemon.
await opened(2, "plain.tar.gz", [], async (hosts) => {
  await startAfter(hosts, plain, 4 * dayMs);
  await check("plain, after 4 days: the usage is whole, in periods of five minutes", () =>
    usageIsWhole(hosts, plain, 300),
  );
  await check("plain, after 4 days: the journal is whole, and knows since when no manager has led", async () => {
    const isOfStop = ({ Action, Time }) =>
      Action === "leaderless" && Math.abs(Date.parse(Time) - plain.endedMs) < 60_000;
    return [
      ...(await journalIsWhole(hosts, plain)),
      ...(await soon(
        async () =>
          expected("entries of that outage", Object.values(await journalOf(hosts)).filter(isOfStop).length, 1),
        30_000,
      )),
    ];
  });
  await hosts.start("w1");
  await check("plain, after 4 days: the explicit retention has expired the lines", async () => {
    await until(
      "w1 has swept",
      60_000,
      () => !fs.readdirSync(path.join(hosts.directory, "w1/retained-logs")).some((name) => name.endsWith(".gz")),
      300,
    ).catch(() => {});
    return (await logsOf(hosts, "talker", plain.logsSinceMs)).filter((line) => line.startsWith("std"));
  });
});

// 3. The swarm that had the defaults of 0.10, after ten minutes. Its worker now has an embedded engine.
await opened(3, "latest.tar.gz", [], async (hosts) => {
  await startAfter(hosts, latest, 600_000);
  await check("latest: its objects are whole, with a backup's loss after a new image", async () =>
    lost(latest.state, await read(hosts)),
  );
  await check(
    "latest: the warnings of memory, a reboot, 5xx and OOM kills are still open, with their dates and figures",
    async () => {
      const now = await warningsOf(hosts);
      const figures = { "host-warning": /\d+%/g, "site-errors": /\d+%|GET \/[\w/]+/g, "oom-kills": /^\d+/g };
      const facts = (warnings) =>
        each(warnings, ({ Message, ...rest }) => ({ ...rest, figures: Message.match(figures[rest.Kind]) }));
      return lost(facts(latest.warnings), facts(now));
    },
  );
  await check("latest: the journal is whole, and nothing is recorded twice", () => journalIsWhole(hosts, latest));
  await check("latest: the usage of a service, a site, a host and its disks is whole", async () => [
    ...(await usageIsWhole(hosts, latest, 60)),
    ...(await usageIsWhole(hosts, latest, 300)),
  ]);
  await hosts.start("w1");
  await check("latest: the lines of two removed containers are whole", () => logsAreWhole(hosts, latest));
  await check("latest: a node that runs no proxy any more gives its retained requests, or is named as missing", () =>
    soon(async () => {
      const { Entries, Missing, Incomplete } = await siteLogOf(hosts, latest.period);
      return [...Missing, ...Incomplete].some(({ Node }) => Node === "w1")
        ? []
        : expected("the number of requests", Entries.length, latest.requests.length);
    }, 10_000),
  );
});

// 4. That swarm with its real engine and its disk: first before its requests expire, and then at today's date.
await opened(4, "latest.tar.gz", [], async (hosts, outside) => {
  const s = (...args) => hosts.skep("m1", ...args);
  if (
    skips(
      "latest: retained requests, consents to replace files, and hostnames in backups",
      "root",
      "x86-64",
      "a loop device",
      "dockerd",
      "restic",
      "git",
      "rsync",
      "nft",
      "iptables",
    )
  )
    return;
  delete process.env.NODE_OPTIONS;
  shell('tar -C "$1" -xzf "$2"', hosts.directory, path.join(fixture, "disk.tar.gz"));
  moveToFixedDirectory(hosts);
  outside.directory = path.join(hosts.directory, "target");
  // The hostname is part of a checkout's identity.
  shell("hostname w1");
  addDataPath();
  const engine = await startEngineOnDisk(hosts);
  const startWorker = () =>
    hosts
      .start("w1", [], engine)
      .then(() => until("w1 has started its tasks", 120_000, () => containerOf(hosts, "used_web"), 300));
  await startAfter(hosts, latest, 0);
  await startWorker();
  await check("latest: the failed and slow requests are whole", () =>
    soon(async () => lost(latest.requests, await requestsOf(hosts, latest.period)), 60_000),
  );
  for (const name of ["w1", "m1"]) await hosts.stop(name);
  delete process.env.NODE_OPTIONS;
  await hosts.start("m1").then(() => leads(hosts));
  await startWorker();
  const filesOf = (name) => ["page", "other"].map((file) => fs.readFileSync(`/srv/${name}/www/${file}`, "utf8"));
  const hasHostname = async (project) => {
    const { Config, Mounts } = await queueUp(hosts, project);
    return expected(
      "the hostname and the files",
      [Config.Hostname, ...fs.readdirSync(Mounts[0].Source)],
      [latest.hostname, latest.hostname],
    );
  };
  await Promise.all([
    check("latest: an open consent replaces its file when the first task starts, and no other", async () => {
      const before = filesOf("pending");
      await s("service", "scale", "pending_web=1");
      return expected(
        "the files before and after",
        [before, filesOf("pending")],
        [
          ["task", "task"],
          ["2", "task"],
        ],
      );
    }),
    check("latest: a used consent replaces nothing again", async () => {
      await s("service", "update", "-q", "--force", "--no-resolve-image", "used_web");
      return expected("the files", filesOf("used"), ["task again", "task"]);
    }),
  ]);
  // One replica at a time, because a hostname that is in use may be withheld.
  const alone = (project) => hasHostname(project).finally(() => onLaptop(hosts, project, "compose", "down"));
  const unpack = (volume) =>
    s("volume", "restore", "-q", "--yes", "--node", "w1", "-i", path.join(fixture, "queue.tar"), volume);
  await check("latest: the first replica on a restored volume gets the hostname that wrote the data", () =>
    alone("restored"),
  );
  await check("latest: so does one after a restore from the stored snapshot", () =>
    s("backup", "restore", "-q", "--yes", "--as", "snapshot_rows", "queue_rows").then(() => alone("snapshot")),
  );
  await check("latest: so does one after a restore from the archive of `volume backup`", () =>
    unpack("archive_rows").then(() => hasHostname("archive")),
  );
  await check("latest: so does a second one beside it, because neither has a network", () =>
    unpack("second_rows").then(() => hasHostname("second")),
  );
});

finish();
