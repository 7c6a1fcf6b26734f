import fs from "node:fs";
import path from "node:path";
import { check, each, expected, finish, lost, manifestOf, opened, skips } from "../lib/checks.mjs";
import { addDataPath, askWith, filesOf, until } from "../lib/hosts.mjs";
import { differences } from "../lib/state.mjs";
import { leads, refused, restoreFile, soon, steady } from "../lib/swarm-checks.mjs";
import { dataOf, pagesAt, read, seenBy, snapshotsOf, startEngineOnDisk, tunnelKey } from "./lib.mjs";

const siteSpec = (Name, route, Replicas) => ({
  Name,
  Labels: { "skep.http": `http://${route}:8080` },
  Mode: { Replicated: { Replicas } },
  TaskTemplate: { ContainerSpec: { Image: Replicas ? "skep.internal/web:1" : "app:1" } },
});

const runs = manifestOf("runs");
const shop = manifestOf("shop");

/** What a deploy with this number may do. A late run is skipped for a day, and fails afterwards. */
async function verdictOn(hosts, stack, Auto) {
  const { status, text } = await hosts.call("m1", "POST", `/skep/v1/stacks/${stack}/lock`, { Auto });
  const { Token, Held, Skipped, message } = JSON.parse(text);
  if (Token) await hosts.ask("m1", "POST", `/skep/v1/stacks/${stack}/unlock?lock=${Token}`, {});
  return Held
    ? "held"
    : Token
      ? "runs"
      : (Skipped ?? message).includes(`run ${Auto + 1}`)
        ? "late"
        : `${status} ${text}`;
}
async function otherVerdicts(hosts) {
  const found = [];
  const holds = ["undone", "dirty", "hotfix", "stopped"].map((stack) => [stack, 3, "held"]);
  for (const [stack, number, wanted] of [["free", 20_000_000_814, "late"], ["free", 20_000_000_815, "runs"], ...holds])
    found.push(...expected(`run ${number} of ${stack}`, await verdictOn(hosts, stack, number), wanted));
  return found;
}
const refusesOpenRoute = (hosts) =>
  refused(
    "the open route",
    "skep.http.password",
    hosts.ask("m1", "POST", "/v1.47/services/create", siteSpec("returned", "left.test", 0)),
  );

// 1. All of them: the work that was under way goes on, and the old data is used.
await opened(1, "runs.tar.gz", ["m1", "m2", "w1", "w2"], async (hosts) => {
  const get = (where) => hosts.ask("m1", "GET", where);
  const isGone = (stack) =>
    soon(async () => {
      const rows = (
        await Promise.all(["/skep/v1/stacks", "/skep/v1/volume-records", "/v1.47/services", "/v1.47/configs"].map(get))
      ).flat();
      return expected(
        `what is left of ${stack}`,
        rows.map(({ Name, Spec }) => Name ?? Spec.Name).filter((name) => name.split("_")[0] === stack),
        [],
      );
    });
  await leads(hosts);

  // A new leader grants the deploy 30 s, and a preview whose date has passed 10 minutes. So these come first.
  await check("the automatic deploy still has its lock and its number", async () => {
    for (const step of ["renew", "unlock"])
      await hosts.ask("m1", "POST", `/skep/v1/stacks/half/${step}?lock=${runs.token}`, {});
    return expected("run 8", await verdictOn(hosts, "half", 8), "late");
  });
  const pattern = "the credential deploys its preview and a second one, but no third and no ordinary stack";
  if (Date.now() > Date.parse(runs.state.credentials.previews.ExpiresAt))
    console.log(`skip  ${pattern}: it has expired`);
  else
    await check(pattern, async () => {
      const answers = [];
      for (const stack of ["pr-plain", "other", "pr-1", "pr-2", "pr-3"]) {
        const { Token, refused: text } = await askWith(
          runs.access,
          "m1",
          "POST",
          `/skep/v1/stacks/${stack}/lock`,
          stack === "pr-plain" ? {} : { Auto: 8, ExpiresIn: 3600e9 },
        );
        if (Token) await hosts.ask("m1", "POST", `/skep/v1/stacks/${stack}/unlock?lock=${Token}`, {});
        answers.push(Token ? "lock" : text?.replace(/^403 .*/s, "403"));
      }
      return expected("the answers", answers, ["403", "403", "lock", "lock", "403"]);
    });
  await check("a preview takes no ordinary deploy, and goes with its volume", async () => {
    const found = await refused(
      "a deploy without an end",
      "--expires",
      hosts.ask("m1", "POST", "/skep/v1/stacks/pr-1/lock", {}),
    );
    await hosts.skep("m1", "stack", "rm", "--detach", "pr-1");
    return [...found, ...(await isGone("pr-1"))];
  });
  await check("a late run changes nothing; four kinds of hold last, and the rollback after a failure is none", () =>
    otherVerdicts(hosts),
  );
  await check("a removed protected route cannot return open", () => refusesOpenRoute(hosts));
  await check("replicas that write together start on their home, also a new one", async () => {
    await hosts.skep("m1", "service", "scale", "-d", "together=3");
    const atHome = async () =>
      (await hosts.ask(runs.state.volumes.uploads.Home.Hostname, "GET", "/v1.47/containers/json")).filter(
        ({ Labels }) => Labels["com.docker.swarm.service.name"] === "together",
      );
    return soon(async () => expected("the containers there", (await atHome()).length, 3));
  });
  await check("the removal that has waited ends with its obstacle, and the short preview expires", async () => {
    await hosts.ask("m1", "DELETE", "/v1.47/services/borrower");
    return [...(await isGone("closing")), ...(await isGone("brief"))];
  });
});

// 2. The backup of that swarm.
await opened(2, undefined, ["m1"], async (hosts) => {
  await check("runs.backup is restored with its previews, numbers, holds and protected routes", async () => {
    await restoreFile(hosts, "runs");
    return [...(await otherVerdicts(hosts)), ...(await refusesOpenRoute(hosts))];
  });
});

// 3. The data directory and the disk of `shop`, as after an upgrade with a reboot. The engine has only the volumes.
await opened(3, "shop.tar.gz", [], async (hosts) => {
  if (
    skips(
      "a host with a real engine serves the routes, the sent files and the kept volumes",
      "root",
      "x86-64",
      "a loop device",
      "dockerd",
      "rsync",
      "restic",
      "haproxy",
      "nft",
      "iptables",
      "wg",
      "wireguard-go",
    )
  )
    return;
  const s = (...args) => hosts.skep("m1", ...args);
  const otherPages = (pages) => soon(async () => differences(pages, await pagesAt(Object.keys(pages))));
  const seenNow = async (seen) =>
    Object.fromEntries(await Promise.all(Object.keys(seen).map(async (name) => [name, await seenBy(hosts, name)])));
  /** The rights of groups and others have a check of their own. */
  const ownersView = (seen) => each(seen, (files) => each(files, (facts) => facts.replace(/\d\d /, "xx ")));
  const otherFiles = (seen) => soon(async () => differences(ownersView(seen), ownersView(await seenNow(seen))));
  addDataPath();
  const engine = await startEngineOnDisk(hosts);
  // Only the node's record says that this file was sent before, and so must stay deleted.
  fs.rmSync("/srv/shop/www/follows");
  delete shop.seen.shop_writer["./follows"];
  await hosts.start("m1", [], engine);
  await leads(hosts);

  await check("the manager has the releases, the sent files, the kept volumes and the routes", async () =>
    lost(steady(shop.state), steady(await read(hosts, "m1"))),
  );
  await check("new tasks get the sent files and the kept volumes", () => otherFiles(shop.seen));
  await check("the sent files keep their modes", async () => differences(shop.seen, await seenNow(shop.seen)));
  await check(
    "a later route has the password, an earlier route stays open, and a removed path keeps its allowlist",
    () => otherPages(shop.pages),
  );
  await check("the tunnel has its old key", () =>
    soon(async () => expected("the key", tunnelKey(), shop.tunnelKey), 20_000),
  );
  await check("of a removed stack's folders, only the written one is refused to another checkout", async () => {
    const services = Object.fromEntries(
      ["read", "written"].map((name) => [name, { image: "skep.internal/web:1", volumes: [`./${name}:/data`] }]),
    );
    fs.cpSync("/srv/wiki", "/srv/other", { recursive: true });
    fs.writeFileSync("/srv/other/compose.yaml", JSON.stringify({ services }));
    const said = await s("stack", "plan", "-c", "/srv/other/compose.yaml", "wiki").then(
      () => "",
      ({ message }) => message,
    );
    return expected(
      "the refused folders",
      ["/srv/wiki/read", "/srv/wiki/written"].filter((each) => said.includes(each)),
      ["/srv/wiki/written"],
    );
  });
  await Promise.all([
    check("a rollback brings the first files back, and keeps the node's changes and the password", async () => {
      await s("stack", "rollback", "--to", "1", "shop");
      return [
        ...(await otherFiles(shop.first)),
        ...(await otherPages({ "http://shop.test/": "401", "http://guest:test-only@shop.test/": "200 fixture 1" })),
      ];
    }),
    check("the name of a removed site is still in maintenance", async () => {
      await hosts.ask("m1", "POST", "/v1.47/services/create", siteSpec("news", "news.test", 1));
      await until(
        "news runs",
        120_000,
        async () =>
          (await hosts.ask("m1", "GET", "/v1.47/services?status=true")).find(({ Spec }) => Spec.Name === "news")
            .ServiceStatus.RunningTasks,
        300,
      );
      const found = await otherPages({ "http://news.test/": "503" });
      await hosts.ask("m1", "DELETE", "/skep/v1/sites/news.test/maintenance");
      return [...found, ...(await otherPages({ "http://news.test/": "200 fixture image" }))];
    }),
    check("a named volume takes over the files of a kept volume", async () => {
      await s("service", "update", "-q", "--mount-add", "src=named,dst=/data", "data_declared");
      return [
        ...(await otherFiles({ data_declared: shop.seen.data_declared })),
        ...expected("its volume", path.basename(path.dirname(await dataOf(hosts, "data_declared"))), "named"),
      ];
    }),
    check(
      "the incremental backup is restored whole; so is the next, with a change that only a ctime shows",
      async () => {
        const found = lost(
          ...[shop.snapshots, await snapshotsOf(hosts, "data_rows")].map(({ Snapshots }) =>
            Snapshots.find(({ ID }) => ID === shop.snapshots.Latest),
          ),
        );
        const restoredAs = async (name, ...flags) => {
          // A backup that is due by now may be at work on the volume.
          await until(
            `${name} is restored`,
            60_000,
            () => s("backup", "restore", "-q", "--yes", "--as", name, ...flags, "data_rows").then(() => true),
            2000,
          );
          return differences(
            { [name]: shop[name] },
            { [name]: filesOf((await hosts.ask("engine", "GET", `/volumes/${name}`)).Mountpoint) },
          );
        };
        found.push(...(await restoredAs("backedUp", "--snapshot", shop.snapshots.Latest)));
        await s("backup", "run", "data_rows");
        return [...found, ...(await restoredAs("unsaved"))];
      },
    ),
  ]);
});

finish();
