// The data of 0.4. `plain` is as in 0.3, and adds sites, certificates, stored images, probes and webhooks.
// `shop` is one manager that had a real engine. target.tar.gz has the restic repositories of `plain` and `shop`.
import { checkPlainSwarm } from "../9bc249d5/lib.mjs";
import { check, each, expected, finish, lost, manifestOf, opened, skips } from "../lib/checks.mjs";
import { addDataPath, askProxy, base64, filesOf, resultIn, until } from "../lib/hosts.mjs";
import { differences, read, without } from "../lib/state.mjs";
import { hasImages, lackingBlobs, restored, restoreTarget, steadyWithJobs } from "../lib/swarm-checks.mjs";

const snapshotsOf = async (hosts, name) =>
  resultIn((await hosts.call("m1", "GET", `/skep/v1/backups/${name}/snapshots`)).bytes);

const manifest = manifestOf("plain");
const { state: plain, images, ownCertificate, problems, message } = manifest;
const shop = manifestOf("shop");

// 1. All of them: a quorum, the workers' own memory, and the work goes on.
await opened(1, "plain.tar.gz", ["m1", "m2"], async (hosts, outside) => {
  const get = (where) => hosts.ask("m1", "GET", where);
  const post = (where, body) => hosts.ask("m2", "POST", where, body);
  async function beforeChanges() {
    await check("the lasting problems have the same ids", async () => {
      const lasting = [
        "two-managers swarm",
        "node-not-ready x1",
        "tasks-unschedulable stuck",
        "volume-lost lost",
        "certificate-expiring old",
      ];
      const keyOf = ({ Kind, Object: { Type, Name } }) => `${Kind} ${Type === "swarm" ? Type : Name}`;
      const chosen = (list) =>
        Object.fromEntries(lasting.map((key) => [key, list.find((problem) => keyOf(problem) === key)?.ID ?? null]));
      const others = async () => differences(chosen(problems), chosen((await get("/skep/v1/problems")).Problems));
      return until("they are listed", 30_000, async () => (await others()).length === 0, 300).then(() => [], others);
    });
    await check("the stored images have all their layers, and a service returns to its earlier image", async () => {
      const imageOf = async () =>
        (await get("/v1.47/services/shop_web")).Spec.TaskTemplate.ContainerSpec.Image.replace(/:\w+@/, "@");
      const before = await imageOf();
      await post(
        `/skep/v1/services/shop_web/rollback?to=${Math.min(...plain.history.shop_web.Revisions.map(({ Number }) => Number))}`,
      );
      return [
        ...expected("the images", [before, await imageOf()], [images[1].ID, images[0].ID]),
        ...(await lackingBlobs(hosts, images)),
      ];
    });
    await check("the own certificate has its content, and the routes stay with their stack", async () => {
      const { Changed } = await post("/skep/v1/secrets/shop_tls/rotate?dryRun=true", { Data: base64(ownCertificate) });
      const { status } = await hosts.call("m2", "POST", "/v1.47/services/create", {
        Name: "rival",
        Labels: { "skep.http": "shop.test:80" },
        TaskTemplate: { ContainerSpec: { Image: "app:1" } },
      });
      return [
        ...expected("the certificate differs", Changed, false),
        ...expected("the status for a taken route", status, 409),
      ];
    });
  }
  const deployer = { Role: "deployer", Stacks: ["shop"] };
  const sockets = {
    proxy: { Role: "viewer", Stacks: [], Grants: [] },
    shop_bot: { ...deployer, Grants: [] },
    shop_renewer: { ...deployer, Grants: ["certificate=shop_tls"] },
  };
  // The problem of `doomed` ends. The all-clear takes half a minute, so the last check waits for it.
  await checkPlainSwarm(hosts, manifest, { sockets, removed: ["doomed"], beforeChanges });
  const goesOn = "the backups go on, with the stored target, keys and recovery key";
  if (!skips(goesOn, "restic"))
    await check(goesOn, async () => {
      await hosts.skep("m1", "backup", "run", "@state");
      const { Snapshots, Latest } = await snapshotsOf(hosts, "@state");
      const stored = plain.backups.records["@state"].Last.ID;
      return [
        ...(Snapshots.some(({ ID }) => ID.startsWith(stored)) ? [] : ["the stored snapshot is gone"]),
        ...(Latest.startsWith(stored) ? ["there is no new snapshot"] : []),
      ];
    });
  await check(
    "both webhooks have their addresses; a problem that the release announced gets its all-clear, with the same fields",
    async () => {
      const { ID } = problems.find(({ Object: { Name } }) => Name === "doomed");
      const { Reached } = await post("/skep/v1/notify/test");
      const isIt = ({ problems }) => problems.some(({ id, state }) => id === ID && state === "resolved");
      await until("the all-clear comes", 120_000, () => outside.messages.some(isIt), 200);
      const typesOf = (body) =>
        JSON.parse(
          JSON.stringify({ ...body, problems: body.problems.slice(0, 1) }, (_, value) =>
            typeof value === "object" ? value : typeof value,
          ),
        );
      return [
        ...expected("reached", [Reached, outside.monitorCalls > 0], [["notify", "monitor"], true]),
        ...lost(typesOf(message), typesOf(outside.messages.find(isIt))),
      ];
    },
  );
});

// 2. The data directory of a host with a real engine. An embedded engine lacks its volumes.
await opened(2, "shop.tar.gz", ["m1"], async (hosts) => {
  await check(
    "a manager has the ordered and the refused certificate, the probe, the image and the last backup of each volume",
    async () => {
      await until(
        "it leads",
        60_000,
        async () => (await hosts.ask("m1", "GET", "/v1.47/nodes"))[0].ManagerStatus.Leader,
      );
      const is = await read(hosts, "m1");
      const lastOf = ({ backups }) => each(without(backups.records, ["@state"]), ({ Last }) => Last);
      return [
        ...lost(without(steadyWithJobs(shop.state), ["volumes"]), steadyWithJobs(is)),
        ...lost(lastOf(shop.state), lastOf(is)),
        ...(await lackingBlobs(hosts, [shop.image])),
      ];
    },
  );
});

// 3. Every host is lost: a new host with a real engine gets a stack back from the target, with its data, image and sites.
await opened(3, undefined, [], async (hosts) => {
  if (
    skips(
      "a new host gets a stack back from the target, with its volume, dump, image and sites",
      "root",
      "x86-64",
      "dockerd",
      "rsync",
      "restic",
    )
  )
    return;
  const serves =
    "the sites answer from the restored image, with the own and the ordered certificate, the redirects and the ACME account";
  const hasNetworks = !skips(serves, "haproxy", "nft", "iptables");
  const volume = async (name) => {
    const { Mountpoint, Labels } = await hosts.ask("engine", "GET", `/volumes/${name}`);
    return { Labels, files: filesOf(Mountpoint) };
  };
  const runs = (name) =>
    until(
      `${name} runs`,
      60_000,
      async () =>
        (await hosts.ask("engine", "GET", "/containers/json")).some(({ Names }) => Names[0].startsWith(`/${name}.`)),
      200,
    );
  await hosts.start("m1", [], await hosts.startEngine({ hasNetworks }));
  await check("system restore brings a stack's state, its snapshots and its image back", async () => {
    await restoreTarget(hosts, "shop", shop.recoveryKey, ...(hasNetworks ? addDataPath() : []));
    const found = lost(
      { ...restored(shop.state, steadyWithJobs), volumes: {} },
      steadyWithJobs(await read(hosts, "m1")),
    );
    found.push(...lost(shop.snapshots.shop_rows, await snapshotsOf(hosts, "shop_rows")));
    await hasImages(hosts);
    return [...found, ...(await lackingBlobs(hosts, [shop.image]))];
  });
  await check(
    "backup restore brings the volume back with its labels, owners, modes, times and links, and its task runs the image",
    async () => {
      await hosts.skep("m1", "backup", "restore", "-q", "--yes", "shop_rows");
      await runs("shop_db");
      return differences(manifestOf("volume"), await volume("shop_rows"));
    },
  );
  await check("backup restore gives an earlier snapshot as a new volume, and the dump", async () => {
    await hosts.skep(
      "m1",
      "backup",
      "restore",
      "-q",
      "--snapshot",
      shop.snapshots.shop_rows.Snapshots[0].ID.slice(0, 8),
      "--as",
      "drill",
      "shop_rows",
    );
    return [
      ...differences(shop.earlierFiles, (await volume("drill")).files),
      ...expected("the dump", await hosts.skep("m1", "backup", "restore", "-q", "shop_dumped"), shop.dump),
    ];
  });
  if (hasNetworks)
    await check(serves, async () => {
      const others = async () =>
        differences(
          shop.pages,
          Object.fromEntries(
            await Promise.all(
              Object.keys(shop.pages).map(async (url) => [
                url,
                await askProxy(url)
                  .then(({ status, location, text, certificate }) => ({ status, location, text, certificate }))
                  .catch(({ message }) => message),
              ]),
            ),
          ),
        );
      return until("they answer", 60_000, async () => (await others()).length === 0, 500).then(() => [], others);
    });
});

finish();
