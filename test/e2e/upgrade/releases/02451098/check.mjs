// The data of 0.5. `stacks` was killed during a deploy, a rollback and a `service run`, and `drill` has restored its
// backup. `rollback` was killed before the first step of a rollback. `shop` had a real engine, sites with rules and
// directories. target.tar.gz has its restic repositories.
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { check, each, expected, finish, lost, manifestOf, opened, skips } from "../lib/checks.mjs";
import { addDataPath, allBytes, askSite, base64, filesOf, repeats, resultIn, until } from "../lib/hosts.mjs";
import { startAuthority } from "../lib/outside.mjs";
import { differences, read, without } from "../lib/state.mjs";
import { leads, refused, restored, soon, steady } from "../lib/swarm-checks.mjs";

const problemsOf = async (hosts) =>
  (await hosts.ask("m1", "GET", "/skep/v1/problems")).Problems.map(({ Kind, Object: { Type, Name } }) =>
    Type === "swarm" ? Kind : `${Kind} ${Name}`,
  );
const lackingProblems = (hosts, wanted) =>
  soon(async () =>
    problemsOf(hosts).then((listed) => wanted.filter((key) => !listed.includes(key)).map((key) => `no problem ${key}`)),
  );
const releasesOf = async (hosts, stack) => (await hosts.ask("m1", "GET", `/skep/v1/stacks/${stack}/history`)).Releases;
const newestRelease = async (hosts, stack) =>
  (await releasesOf(hosts, stack))
    .map(({ Number, Result, RollbackTo }) => [Number, Result, RollbackTo ?? 0])
    .sort(([a], [b]) => b - a)[0];
const containersOf = (hosts, node, service) =>
  hosts.ask(
    node,
    "GET",
    `/v1.47/containers/json?filters=${encodeURIComponent(JSON.stringify({ label: [`com.docker.swarm.service.name=${service}`] }))}`,
  );

const stacks = manifestOf("stacks");
const shop = manifestOf("shop");

// 1. All of them: the work that was under way goes on, and the old data is used.
await opened(1, "stacks.tar.gz", [], async (hosts) => {
  const get = (where) => hosts.ask("m1", "GET", where);
  const post = (where, body) => hosts.ask("m2", "POST", where, body);
  /** The images of a service's containers that the engines have now. */
  const running = async (name, nodes = ["w1", "w2"]) =>
    (await Promise.all(nodes.map((node) => containersOf(hosts, node, name))))
      .flat()
      .map(({ Image }) => Image)
      .sort((a, b) => (a < b ? -1 : 1))
      .join(" ");
  const run = (wanted, nodes) =>
    soon(async () =>
      (
        await Promise.all(
          Object.entries(wanted).map(async ([name, images]) => expected(name, await running(name, nodes), images)),
        )
      ).flat(),
    );
  const otherRelease = (stack, wanted) =>
    soon(async () => expected(`the newest release of ${stack}`, await newestRelease(hosts, stack), wanted));
  // A crash's lines last a week, and the file's name has the time. So the crash is moved to today.
  const crashes = path.join(hosts.directory, "w1/failed-logs");
  for (const name of fs.readdirSync(crashes))
    fs.renameSync(path.join(crashes, name), path.join(crashes, name.replace(/^\d+/, Date.now())));
  await Promise.all(["m1", "m2"].map((name) => hosts.start(name)));
  await leads(hosts);

  // A new leader grants the deploy and the run 30 s, so these two come first.
  await check("the deploy still has its lock, and its second change joins its release", async () => {
    await post(`/skep/v1/runs/${stacks.runId}/renew`);
    const { status } = await hosts.call("m2", "POST", "/skep/v1/stacks/half/lock", {});
    const { ID, Version, Spec } = await get("/v1.47/services/half_two");
    Spec.TaskTemplate.ContainerSpec.Image = "app:2";
    await post(`/v1.47/services/${ID}/update?version=${Version.Index}&lock=${stacks.token}`, Spec);
    await post(`/skep/v1/stacks/half/unlock?lock=${stacks.token}`, {});
    const { Changed, Subject, Dirty } = (await releasesOf(hosts, "half")).find(({ Number }) => Number === 2);
    return [
      ...expected("the status for a second deploy", status, 409),
      ...expected("release 2", [Changed.toSorted(), Subject, Dirty], [["half_one", "half_two"], "Half way", true]),
    ];
  });
  await check("the job of `service run` is still a run, whose client can end it", async () => {
    await hosts.ask("m2", "DELETE", `/skep/v1/runs/${stacks.runId}`);
    return expected(
      "the status of its job",
      (await hosts.call("m2", "GET", `/v1.47/services/${stacks.runId}`)).status,
      404,
    );
  });
  await Promise.all(["w1", "w2"].map((name) => hosts.start(name)));
  await check("the deploy converges; the rollback that has waited for a node ends, and frees its lock", async () => {
    await hosts.skep("m1", "node", "update", "--label-add", "disk=old", "w1");
    const found = await soon(async () =>
      expected("the lock of undo", (await get("/skep/v1/stacks/undo/history")).LockedBy ?? "", ""),
    );
    return [...found, ...(await otherRelease("half", [2, "converged", 0]))];
  });
  await check("the stopped stack runs no task, and starts with its replicas", async () => {
    const before = [
      ...(await run({ mall_db: "db:1" })),
      ...expected("the stopped tasks", (await running("rest_web")) + (await running("rest_db")), ""),
    ];
    await post("/skep/v1/stacks/rest/start", {});
    return [...before, ...(await run({ rest_web: "web:1 web:1", rest_db: "db:1" }))];
  });
  await check(
    "a stack returns to its first release, with its removed service, secret and config, and keeps the replicas set by hand",
    async () => {
      await hosts.skep("m1", "stack", "rollback", "--to", "1", "mall");
      const { Changed } = await post("/skep/v1/secrets/mall_key/rotate?dryRun=true", { Data: base64(allBytes) });
      const found = expected(
        "the secret differs, and the config",
        [Changed, (await get("/v1.47/configs/mall_page")).Spec.Data],
        [false, base64("page 1")],
      );
      return [
        ...found,
        ...(await run({ mall_web: "web:1 web:1 web:1", mall_cache: "cache:1", mall_search: "" })),
        ...(await otherRelease("mall", [6, "converged", 1])),
      ];
    },
  );
  await check(
    "pinned replicas start on their home, also a new one; the copy that a replica left is a problem",
    async () => {
      await hosts.skep("m1", "service", "scale", "-d", "pinned=3");
      const homeOf = (name) => [stacks.state.volumes[name].Home.Hostname];
      return [
        ...(await run({ pinned: "app:1 app:1 app:1" }, homeOf("uploads"))),
        ...(await run({ split: "app:1 app:1" }, homeOf("photos"))),
        ...(await lackingProblems(hosts, ["volume-split photos"])),
      ];
    },
  );
  await check(
    "after two failed updates, the last good revision starts again, with a secret that was removed",
    async () => {
      const found = await run({ shaky: "app:1 app:1" });
      return [
        ...found,
        ...expected(
          "the status of the removed secret",
          (await hosts.call("m1", "GET", "/v1.47/secrets/removed")).status,
          404,
        ),
      ];
    },
  );
  await check("the worker has the lines of the crash", async () => {
    const lines = async () =>
      (await hosts.call("m1", "GET", "/v1.47/services/crashed/logs?stdout=1&stderr=1&timestamps=1&failed=1")).text;
    return soon(
      async () => expected("the lines", await lines(), Buffer.from(stacks.crashLines, "base64").toString()),
      30_000,
    );
  });
  await check("a site keeps its password, and a removed protected route cannot return open", async () => {
    const { ID, Version, Spec } = await get("/v1.47/services/guarded");
    const opening = post(`/v1.47/services/${ID}/update?version=${Version.Index}`, {
      ...Spec,
      Labels: without(Spec.Labels, ["skep.http.password"]),
    });
    const found = await refused("an update without the password", "skep.http.password", opening);
    const open = {
      Name: "returned",
      Labels: { "skep.http": "http://left.test:80" },
      Mode: { Replicated: { Replicas: 0 } },
      TaskTemplate: { ContainerSpec: { Image: "app:1" } },
    };
    return [...found, ...(await refused("the open route", "skep.http.password", post("/v1.47/services/create", open)))];
  });
});

// 2. A rollback that has made no step yet. The drill that the release made of the large swarm's backup.
await opened(2, "rollback.tar.gz", ["m1"], async (hosts) => {
  await check(
    "a deployer's stored rollback restores the config, and updates, creates and removes the services",
    async () => {
      await leads(hosts);
      const found = await soon(async () =>
        expected("the newest release", await newestRelease(hosts, "back"), [3, "converged", 1]),
      );
      const images = (await hosts.ask("m1", "GET", "/v1.47/containers/json")).map(({ Image }) => Image).sort();
      const is = [
        images,
        (await hosts.ask("m1", "GET", "/v1.47/configs/back_page")).Spec.Data,
        (await releasesOf(hosts, "back")).find(({ Number }) => Number === 3).Author,
      ];
      return [
        ...found,
        ...expected("the images, the config and the author", is, [
          ["cache:1", "db:1", "web:1"],
          base64("page 1"),
          "ci",
        ]),
      ];
    },
  );
});
await opened(2, "drill.tar.gz", ["m1"], async (hosts, outside) => {
  await check("the drill is still a drill, and calls its webhook only after its end", async () => {
    await leads(hosts);
    const found = [
      ...lost({ ...restored(stacks.saved), drill: { Active: true } }, steady(await read(hosts, "m1"))),
      ...(await lackingProblems(hosts, ["drill"])),
    ];
    await hosts.call("m1", "POST", "/skep/v1/notify/test");
    found.push(...expected("messages in the drill", outside.messages.length, 0));
    await hosts.ask("m1", "DELETE", "/skep/v1/drill");
    await hosts.ask("m1", "POST", "/skep/v1/notify/test");
    return [...found, ...expected("a message after it", outside.messages.length > 0, true)];
  });
});

// 3. The data directory of `shop` on a host that has lost all else. The engine is real and empty.
await opened(3, "shop.tar.gz", [], async (hosts) => {
  if (
    skips(
      "a host with a real engine serves the sites, and restores the folders and volumes",
      "root",
      "x86-64",
      "dockerd",
      "rsync",
      "restic",
      "haproxy",
      "nft",
      "iptables",
    )
  )
    return;
  const s = (...args) => hosts.skep("m1", ...args);
  const volume = async (name) =>
    name.startsWith("/") ? name : (await hosts.ask("engine", "GET", `/volumes/${name}`)).Mountpoint;
  const otherPages = (pages) =>
    soon(async () =>
      differences(
        pages,
        Object.fromEntries(
          await Promise.all(
            Object.keys(pages).map(async (url) => [url, await askSite(url).catch(({ message }) => message)]),
          ),
        ),
      ),
    );
  const mounting = (Name, Source) =>
    hosts.ask("m1", "POST", "/v1.47/services/create", {
      Name,
      Labels: { "com.docker.stack.namespace": Name.split("_")[0] },
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: {
        ContainerSpec: {
          Image: "skep.internal/web:1",
          Mounts: [{ Type: "bind", Source, Target: "/data", BindOptions: { CreateMountpoint: true } }],
        },
      },
    });
  /** A backup that is due by now may be at work on the volume. */
  const restore = (name) =>
    until(
      `${name} is restored`,
      180_000,
      () =>
        s("backup", "restore", "-q", "--yes", name).catch((error) => {
          repeats(error.message.trim());
          throw error;
        }),
      2000,
    );
  addDataPath();
  await hosts.start("m1", [], await hosts.startEngine({ hasNetworks: true }));
  await leads(hosts);

  await check("the manager has the restore tests, the sudden loss and the way to verify", async () => {
    const is = await read(hosts, "m1");
    const [was, now] = [shop.state, is].map(({ backups }) =>
      each(without(backups.records, ["@state"]), ({ Last, RestoreTestedAt }) => ({ Last, RestoreTestedAt })),
    );
    return [...lost(steady(shop.state), steady(is)), ...lost(was, now)];
  });
  await check(
    "the sites ask for the password, check the address, close the removed path, show the maintenance page, and keep their other rules",
    async () => {
      return [
        ...(await otherPages(shop.pages)),
        ...(await lackingProblems(hosts, ["site-route-closed shop_web", "site-in-maintenance shop_news"])),
      ];
    },
  );
  await check("a site whose file names no order starts first, and rolls back", async () => {
    const { Spec } = await hosts.ask("m1", "GET", "/v1.47/services/shop_admin");
    const { Rollout } = await hosts.ask("m1", "POST", "/skep/v1/services/plan", {
      Service: "shop_admin",
      Spec: { ...Spec, TaskTemplate: { ...Spec.TaskTemplate, ForceUpdate: 1 } },
    });
    return expected("its update", [Rollout?.Order, Rollout?.FailureAction], ["start-first", "rollback"]);
  });
  await check(
    "a converted folder cannot be mounted, and a removed service cannot start empty in another checkout",
    async () => {
      execFileSync("sh", ["-ec", "mkdir -p /srv/wiki/pages; echo kept >/srv/wiki/pages/first"]);
      return [
        ...(await refused("the converted folder", "data_media", mounting("data_again", "/srv/data/media"))),
        ...(await refused("another checkout", "/srv/wiki/pages", mounting("wiki_db", "/srv/other/pages"))),
      ];
    },
  );
  await Promise.all([
    check("a rollback serves the stored image of release 1; the stopped stack starts", async () => {
      await hosts.ask("m1", "POST", "/skep/v1/stacks/blog/start", {});
      await s("stack", "rollback", "--to", "1", "shop");
      const pages = async () =>
        (
          await Promise.all(["https://shop.test/", "https://shop.test/old#127.0.0.2", "http://blog.test/"].map(askSite))
        ).map(({ text }) => text?.split("\n")[0]);
      return soon(async () => expected("the pages", await pages(), ["fixture 1", "fixture 1", "fixture 1"]));
    }),
    check(
      "backup restore brings back the folder, the converted volume, the files from before the loss, and loads the dump",
      async () => {
        const found = [];
        for (const name of Object.keys(shop.files)) {
          found.push(
            ...lost(
              { [name]: shop.snapshots[name] },
              {
                [name]: resultIn(
                  (await hosts.call("m1", "GET", `/skep/v1/backups/${encodeURIComponent(name)}/snapshots`)).bytes,
                ),
              },
            ),
          );
        }
        await Promise.all([...Object.keys(shop.files), "data_dumped"].map(restore));
        for (const [name, files] of Object.entries(shop.files))
          found.push(...differences({ [name]: files }, { [name]: filesOf(await volume(name)) }));
        return [
          ...found,
          ...expected(
            "the loaded dump",
            fs.readFileSync(path.join(await volume("data_dumped"), "row"), "utf8"),
            shop.dump,
          ),
        ];
      },
    ),
  ]);
  const orders = "an authority that wants the external account issues a new certificate";
  if (!skips(orders, "pebble"))
    await check(orders, async () => {
      startAuthority(hosts.directory, shop.authority);
      await s("service", "update", "-d", "--http", "new.test:8080", "blog_web");
      await until("new.test has a certificate", 120_000, async () => {
        await hosts.call("m1", "POST", "/skep/v1/sites/new.test/retry?force=true");
        return until(
          "it is valid",
          10_000,
          async () =>
            (await hosts.ask("m1", "GET", "/skep/v1/sites")).find(({ Name }) => Name === "new.test").Certificate
              .NotAfter,
          300,
        ).catch((error) => {
          repeats("the order of the certificate");
          throw error;
        });
      });
    });
});

finish();
