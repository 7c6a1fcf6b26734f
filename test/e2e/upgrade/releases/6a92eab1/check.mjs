// Opens what 0.9 stored, and uses it. Prints one line for each check, and exits with 1 if one failed.
import fs from "node:fs";
import path from "node:path";
import { commit, onLaptop, writeFiles } from "../a81e8b05/lib.mjs";
import {
  containerOf,
  moveToFixedDirectory,
  onWorker,
  rootOf,
  startWorkerOnDisk,
  writeLarge,
} from "../e0a68b79/lib.mjs";
import { shell, startEngineOnDisk } from "../e4d4c45b/lib.mjs";
import { check, expected, finish, lost, manifestOf, opened, skips } from "../lib/checks.mjs";
import { addDataPath, until } from "../lib/hosts.mjs";
import { differences } from "../lib/state.mjs";
import { leads, restoreTarget, soon, succeeds } from "../lib/swarm-checks.mjs";
import { pages, problemsOf, read, refuseDownloads, serveLogin, startDnsProvider, visit } from "./lib.mjs";

const shop = manifestOf("shop");
const textsIn = (directory, ...names) =>
  names.map((name) => fs.existsSync(path.join(directory, name)) && fs.readFileSync(path.join(directory, name), "utf8"));
const galleryHas = (...wanted) =>
  expected(
    "version, edited, taken and clash",
    textsIn("/srv/gallery/www", "version", "edited", "taken", "clash"),
    wanted,
  );
const reports = async (hosts, start) => (await problemsOf(hosts)).some((line) => line.startsWith(start));

// 1. Two hosts with real engines and their disks, as after an upgrade with a reboot.
await opened(1, "shop.tar.gz", [], async (hosts, outside) => {
  const s = (...args) => hosts.skep("m1", ...args);
  if (
    skips(
      "two hosts with real engines keep their sites, copies and project files",
      "root",
      "x86-64",
      "a loop device",
      "dockerd",
      "haproxy",
      "restic",
      "git",
      "rsync",
      "nft",
      "iptables",
    )
  )
    return;
  moveToFixedDirectory(hosts);
  outside.directory = path.join(hosts.directory, "target");
  addDataPath();
  const provider = await startDnsProvider(shop.records);
  // At a later date, a retry must not end the stored problems.
  refuseDownloads(outside, new Set(["capped", "stuck"]));
  await hosts.start("m1", [], await startEngineOnDisk(hosts));
  const login = serveLogin(hosts, shop.pem);
  await Promise.all([leads(hosts), startWorkerOnDisk(hosts)]);
  const deploy = (name, labels) => {
    writeFiles(`/srv/laptop/${name}`, {
      "compose.yaml": { services: { web: { image: "skep.internal/web:1", deploy: { labels } } } },
    });
    return onLaptop(hosts, name, "stack", "deploy", "--detach", name);
  };

  await check("the problems of the copies, the conflict and the backups are still reported", () => {
    const count = (lines, line) => lines.filter((each) => each === line).length;
    return soon(
      () =>
        problemsOf(hosts).then((found) =>
          shop.problems.flatMap((line) =>
            count(found, line) < count(shop.problems, line) ? `${line} is not reported` : [],
          ),
        ),
      60_000,
    );
  });
  async function sites() {
    await check("sign-in, a /tls route and the redirects work, with the stored wildcard certificate", () =>
      soon(async () => differences(shop.pages, await pages()), 90_000),
    );
    await check("a route keeps the sign-in rule of its removed service, and a new name uses the wildcard", async () => {
      const isOpened = await succeeds(deploy("public", { "skep.http": "private.shop.test:8080" }));
      await deploy("news", { "skep.http": "news.shop.test:8080,news.lab.test:8080" });
      const found = await soon(
        async () => differences(shop.pages["www.shop.test"], await visit("news.shop.test")),
        60_000,
      );
      return [...expected("a deploy without the rule succeeds", isOpened, false), ...found];
    });
    await check("the leader deletes an order's TXT record with the stored token", () =>
      soon(async () => expected("the records", provider.records, []), 30_000),
    );
  }
  async function copies() {
    const volumes = onWorker(hosts, "/srv/engine/volumes");
    const rows = () =>
      fs
        .readdirSync(volumes)
        .flatMap((name) => textsIn(volumes, `${name}/_data/row`))
        .filter((row) => row && row !== "home")
        .sort((a, b) => a.localeCompare(b));
    const pruned = (wanted) => async () => {
      await succeeds(s("volume", "prune", "--force"));
      for (const name of fs.readdirSync(volumes).filter((each) => each.includes("_rows")))
        await hosts.call("engine-w1", "DELETE", `/volumes/${name}`);
      return expected("the rows on w1", rows(), wanted);
    };
    await check(
      "the copies of a departed replica, a move and a failover outlast Skep's prune and the engine's until they are dismissed",
      async () => {
        await until(
          "w1 is ready",
          60_000,
          async () => (await hosts.ask("m1", "GET", "/v1.47/nodes/w1")).Status.State === "ready",
          300,
        );
        // The exited tasks would hold the volumes too.
        await hosts.ask(
          "engine-w1",
          "POST",
          `/containers/prune?filters=${encodeURIComponent('{"label":["com.docker.swarm.task.id"]}')}`,
        );
        const found = [
          ...(await pruned(["aside", "departed", "failover"])()),
          ...expected("the dismissed copy is reported", await reports(hosts, "volume-split dismissed"), false),
        ];
        for (const name of ["aside", "departed", "failover"]) await s("volume", "dismiss", `${name}_rows`);
        return [...found, ...(await soon(pruned([]), 60_000))];
      },
    );
  }
  async function files() {
    await check("a restarted replica keeps its container", async () => {
      await until("it runs", 60_000, () => containerOf(hosts, "gallery_web"), 300);
      await s("compose", "-p", "gallery", "restart");
      return expected(
        "its ID and its file",
        [(await containerOf(hosts, "gallery_web")).Id, ...textsIn(await rootOf(hosts, "gallery_web"), "note")],
        [shop.container, "kept"],
      );
    });
    await check("a packed copy takes a change, and `--replace-changed` ends the stored conflict", async () => {
      const found = galleryHas("2", "task", "2", "task");
      writeLarge("/srv/laptop/gallery/www", 3);
      commit("/srv/laptop/gallery");
      await onLaptop(hosts, "gallery", "compose", "up", "--wait", "--replace-changed", "./www/clash");
      return [
        ...found,
        ...galleryHas("3", "task", "2", "2"),
        ...(await soon(
          async () => expected("a conflict is reported", await reports(hosts, "file-conflict"), false),
          30_000,
        )),
      ];
    });
  }
  async function checkouts() {
    await check("a restore brings back a checkout's vanished file, and its backups resume", async () => {
      await s("backup", "restore", "--yes", "@files:notes");
      // At a later date, the same problem also says that the backup is overdue.
      await s("backup", "run", "-q", "@files:notes");
      return soon(
        async () =>
          expected(
            "the file and the problem",
            [...textsIn("/srv/notes", "app.conf"), await reports(hosts, "backup-of-files-failed")],
            ["notes", false],
          ),
        30_000,
      );
    });
    await check("a provisional home ends when another node gets the directory", async () => {
      const hasHome = async () =>
        (await hosts.ask("m1", "GET", "/skep/v1/volume-records")).some(({ Name }) => Name === "/srv/blog/data");
      const found = expected("it has a home", await hasHome(), true);
      writeFiles(onWorker(hosts, "/srv/blog"), { "data/row": "clone" });
      // A backup looks for such directories first, so the check need not wait a minute.
      return [
        ...found,
        ...(await soon(
          () =>
            succeeds(s("backup", "run", "-q", "@files:blog")).then(async () =>
              expected("it still has a home", await hasHome(), false),
            ),
          90_000,
        )),
      ];
    });
  }
  await Promise.all([sites(), copies(), files(), checkouts()]);
  clearInterval(login);
  await hosts.stop("w1", "SIGKILL");
  await hosts.stop("engine-w1");
});

// 2. A new host with an empty disk, and only the backup target of those hosts.
await opened(2, undefined, [], async (hosts) => {
  const s = (...args) => hosts.skep("m1", ...args);
  if (skips("a new host restores the checkouts from the backup target", "root", "x86-64", "dockerd", "restic", "rsync"))
    return;
  shell("mount -t tmpfs -o size=64g none /srv");
  await hosts.start("m1", [], await hosts.startEngine());
  await restoreTarget(hosts, "shop", shop.recoveryKey);
  await check("the restored swarm has the settings, the sign-in rules and the projects' paths", async () => {
    const part = ({ swarm, sites, projects, backups }) => ({
      settings: swarm.Spec,
      checkouts: backups.Checkouts,
      sites,
      projects,
    });
    return lost(part(shop.state), part(await read(hosts, "m1")));
  });
  // Otherwise the restore waits until w1 is Down.
  await s("node", "rm", "--force", "w1");
  await Promise.all(
    ["login", "office", "notes", "departed", "dismissed", "aside", "failover"].map((name) =>
      s("stack", "rm", "--detach", name),
    ),
  );
  await check("`backup restore --all` brings back a checkout's files and its directory", () => {
    const restored = async () =>
      expected("the files", textsIn("/srv/blog", "data/row", "site/index", "app.conf"), ["blog", "blog", "blog"]);
    // Two volumes have no backups, so the command fails in the end.
    return soon(() => succeeds(s("backup", "restore", "--all", "--yes")).then(restored), 60_000);
  });
  await check(
    "a restored synced mount keeps its owner, and a file that only a task has modified is no conflict",
    async () => {
      await until("gallery_web runs", 60_000, () => containerOf(hosts, "gallery_web"), 300);
      const conflictOf = async () =>
        (await hosts.ask("m1", "GET", "/skep/v1/problems")).Problems.find(({ Kind }) => Kind === "file-conflict")
          ?.Message ?? "";
      await until("the real conflict is reported", 30_000, async () => (await conflictOf()).includes("clash"), 300);
      return [
        ...galleryHas("2", "task", "2", "task"),
        ...expected(
          "the owner, and a conflict at `edited`",
          [fs.statSync("/srv/gallery/www/version").uid, (await conflictOf()).includes("edited")],
          [70, false],
        ),
      ];
    },
  );
});

finish();
