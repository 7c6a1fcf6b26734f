// Opens what 0.7 stored, and uses it. The measured zone is only compared, because it does not affect embedded engines.
// The previews expire after 30 days, so part 1 removes them within the 10 minutes that a new leader grants.
import fs from "node:fs";
import path from "node:path";
import { seenBy, shell, startEngineOnDisk } from "../e4d4c45b/lib.mjs";
import { check, each, expected, finish, fixture, lost, manifestOf, opened, skips } from "../lib/checks.mjs";
import { addDataPath, run, until } from "../lib/hosts.mjs";
import { differences, without } from "../lib/state.mjs";
import { leads, restoreFile, soon, steadyWithoutZones, succeeds } from "../lib/swarm-checks.mjs";
import {
  commit,
  composeProject,
  containersOf,
  fileOf,
  guarded,
  onLaptop,
  pageFrom,
  pushed,
  read,
  writeFiles,
} from "./lib.mjs";

const groups = manifestOf("groups");
const shop = manifestOf("shop");

const deploy = (hosts, name, compose, { files, flags = [] } = {}) =>
  hosts.skep(
    "m1",
    "stack",
    "deploy",
    "--detach",
    "--resolve-image",
    "never",
    "-c",
    fileOf(hosts, name, compose, files),
    ...flags,
    name,
  );
const specOf = async (hosts, name) => (await hosts.ask("m1", "GET", `/v1.47/services/${name}`)).Spec;
/** No registry runs, so only a project's record can know a digest. 0: the spec has none of them. */
const buildOf = ({ TaskTemplate }) =>
  groups.builds.findIndex((digest) => TaskTemplate.ContainerSpec.Image.endsWith(digest)) + 1;

/** What the next automatic deploys do after the manual changes. */
async function otherPushes(hosts) {
  const push = (name, compose, files) => succeeds(deploy(hosts, name, compose, { files, flags: ["--auto", "5"] }));
  const [scaled, removed, old] = await Promise.all([
    push("scaled", pushed(2)),
    push("removed", pushed(2)),
    push("rotated", guarded, { users: groups.users[0] }),
  ]);
  const { Mode, TaskTemplate } = await specOf(hosts, "scaled_web");
  return [
    ...expected(
      "the scaled service",
      [scaled, TaskTemplate.ContainerSpec.Image, Mode.Replicated.Replicas],
      [true, "web:2", 3],
    ),
    ...expected("a push recreates the removed stack", removed, false),
    ...expected(
      "a push with the old password, and with the new one",
      [old, await push("rotated", guarded, { users: groups.users[1] })],
      [false, true],
    ),
  ];
}

/** `stack deploy` restores Compose's defaults, and `up` takes the recorded build without a question. */
async function otherProjects(hosts) {
  const up = (name) => hosts.skep("m1", "compose", "-f", fileOf(hosts, name, composeProject(name)), "create");
  await Promise.all([up("blog"), deploy(hosts, "wiki", composeProject("wiki"))]);
  const [blog, { TaskTemplate: wiki }] = await Promise.all(["blog_db", "wiki_db"].map((name) => specOf(hosts, name)));
  return [
    ...expected("the build after down", buildOf(blog), 1),
    ...expected("the restart policy after down", wiki.RestartPolicy?.Condition, "on-failure"),
  ];
}

// 1. The swarm at work. The clone starts before its original, and the distant node last.
await opened(1, "groups.tar.gz", ["m1", "m2", "w2", "x1"], async (hosts) => {
  const s = (...args) => hosts.skep("m1", ...args);
  const get = (where) => hosts.ask("m1", "GET", where);
  const workers = ["w1", "w2", "x2"];
  const running = async (service) =>
    (
      await Promise.all(
        workers
          .filter((name) => hosts.children.has(name))
          .map(async (node) => (await containersOf(hosts, node, service)).map((container) => ({ node, ...container }))),
      )
    ).flat();
  const nodesOf = async (...services) => (await Promise.all(services.map(running))).flat().map(({ node }) => node);
  const stacks = async () =>
    (await get("/skep/v1/stacks")).map(({ Name }) => Name).filter((name) => ["near", "far"].includes(name));
  await leads(hosts);
  // The namesake of w2 does not return. A removal would wait until it is down.
  await s(
    "node",
    "rm",
    "--force",
    Object.keys(groups.state.nodes).find((id) => groups.state.nodes[id].Spec.Availability === "pause"),
  );

  await check("the clone stays refused while its original is away, and the original returns", async () => {
    const stateOf = async (name) => (await hosts.ask(name, "GET", "/v1.47/info")).Swarm.LocalNodeState;
    const found = expected("the clone", await stateOf("x1"), "error");
    await hosts.start("w1");
    return [
      ...found,
      ...(await soon(async () =>
        expected(
          "the hosts that run the group",
          [(await nodesOf("trio_api")).join(), (await containersOf(hosts, "x1", "trio_api")).length],
          ["w1", 0],
        ),
      )),
    ];
  });
  // A new leader grants 10 minutes to a preview whose date has passed.
  await check("a node that is down delays the removal of only the preview that it ran", async () => {
    await Promise.all(["far", "near"].map((name) => s("stack", "rm", "--detach", name)));
    const found = await soon(async () => expected("the previews", await stacks(), ["far"]), 90_000);
    await hosts.start("x2");
    return [...found, ...(await soon(async () => expected("the previews after its return", await stacks(), [])))];
  });
  await Promise.all([
    check("a push keeps a manual scale, and is held by a removal and by a rotation", () => otherPushes(hosts)),
    check("a project that is down keeps its build, its answers and its defaults", () => otherProjects(hosts)),
    check(
      "a running project keeps its container name, its braces and its finished service, and `up` takes the pulled build",
      async () => {
        await until("it runs", 120_000, async () => (await running("live_db")).length === 1, 300);
        const compose = (...args) => s("compose", "-f", fileOf(hosts, "live", composeProject("live")), ...args);
        const rows = (await compose("ps", "--all", "--format", "{{.Name}} {{.State}}")).split("\n");
        const found = [
          ...expected("its containers", rows, ["live-pg running", "live-setup-1 exited"]),
          ...expected(
            "its variable",
            (await running("live_db"))[0].Config.Env.filter((pair) => pair.startsWith("TOPIC=")),
            ["TOPIC={{.Task.Slot}}"],
          ),
        ];
        await compose("up", "-d", "db");
        return [...found, ...expected("the build", buildOf(await specOf(hosts, "live_db")), 2)];
      },
    ),
    check("the fixed address is still the service's, and no other service gets it", async () => {
      const create = (Name, IPv4Address) =>
        hosts.call("m1", "POST", "/v1.47/services/create", {
          Name,
          Mode: { Replicated: { Replicas: 0 } },
          TaskTemplate: { ContainerSpec: { Image: "app:1" }, Networks: [{ Target: "mail_default", IPv4Address }] },
        });
      const accepted = [
        (await create("taken", "172.30.1.2")).status < 300,
        (await create("free", "172.30.1.99")).status < 300,
      ];
      return [
        ...expected("a taken and a free address are accepted", accepted, [false, true]),
        ...lost(groups.state.services.mail_dns.Endpoint, (await get("/v1.47/services/mail_dns")).Endpoint),
      ];
    }),
    check("each sidecar joins the namespaces of its own replica, also of a new one", async () => {
      await s("service", "scale", "-d", "pair_app=3");
      return soon(async () => {
        const [owners, sidecars] = await Promise.all(["pair_app", "pair_proxy"].map(running));
        const joins =
          ({ node, Id, Name }) =>
          (sidecar) =>
            sidecar.node === node &&
            ["NetworkMode", "PidMode", "IpcMode"].every((mode) =>
              [Id, Name.slice(1)].includes(sidecar.HostConfig[mode]?.replace("container:", "")),
            );
        return expected(
          "the sidecars of each replica",
          [owners.map((owner) => sidecars.filter(joins(owner)).length), sidecars.length],
          [[1, 1, 1], 3],
        );
      });
    }),
  ]);
  await check("a drain moves the whole group to one node", async () => {
    await s("node", "update", "--availability", "drain", "w1");
    return soon(async () => {
      const nodes = await nodesOf("trio_api", "trio_cache", "trio_tool");
      return nodes.length === 3 && nodes.every((node) => node === nodes[0] && node !== "w1")
        ? []
        : [`its nodes: ${nodes.join()}`];
    });
  });
});

// 2. The backup of that swarm.
await opened(2, undefined, ["m1"], async (hosts) => {
  await check("groups.backup is restored with its groups, manual changes and the projects' records", async () => {
    await restoreFile(hosts, "groups");
    return (await Promise.all([otherPushes(hosts), otherProjects(hosts)])).flat();
  });
});

// 3. A laptop's saved host. A stand-in for ssh notes its arguments, and connects to nothing.
await opened(3, undefined, [], async ({ checkout, directory }) => {
  const what = "a command without -H goes to the saved host";
  if (skips(what, "a machine without a daemon")) return;
  await check(what, async () => {
    writeFiles(directory, {
      ".config/skep/host": fs.readFileSync(path.join(fixture, "saved-host")),
      ssh: '#!/bin/sh\necho "$@" >>"$HOME/asked"; exit 255\n',
      asked: "",
    });
    fs.chmodSync(path.join(directory, "ssh"), 0o755);
    await succeeds(
      run(
        "env",
        [
          "-i",
          `HOME=${directory}`,
          `PATH=${directory}`,
          process.execPath,
          path.join(checkout, "bin/skep.js"),
          "node",
          "ls",
        ],
        directory,
      ),
    );
    const asked = fs.readFileSync(path.join(directory, "asked"), "utf8");
    return expected(
      "ssh was given",
      ["deploy", "m1.test", "2222"].filter((word) => asked.includes(word)),
      ["deploy", "m1.test", "2222"],
    );
  });
});

// 4. A host with a real engine and its disk, as after an upgrade with a reboot. The engine has only the volumes.
await opened(4, "shop.tar.gz", [], async (hosts) => {
  if (
    skips(
      "a host with a real engine serves the fixed address, the project files and the retained volumes",
      "root",
      "x86-64",
      "a loop device",
      "dockerd",
      "git",
      "rsync",
      "nft",
      "iptables",
    )
  )
    return;
  const namesIn = async (service) =>
    Object.keys(await seenBy(hosts, service))
      .filter((name) => name !== ".")
      .map((name) => name.slice(2))
      .toSorted((a, b) => a.localeCompare(b));
  const up = (from) => onLaptop(hosts, from, "compose", "up", "-d");
  addDataPath();
  await hosts.start("m1", [], await startEngineOnDisk(hosts));
  await leads(hosts);

  await check("the manager has the releases, the project files and the retained volumes", async () => {
    // The files of a project that is down may have expired.
    const images = without(
      shop.state.images,
      Object.keys(shop.state.images).filter((name) => name.includes("/notes/files/")),
    );
    return lost(steadyWithoutZones({ ...shop.state, images }), steadyWithoutZones(await read(hosts, "m1")));
  });
  await check("new tasks get the project files, with their owners and modes", () =>
    soon(async () =>
      differences(shop.seen, {
        shop_reader: await seenBy(hosts, "shop_reader"),
        shop_writer: await seenBy(hosts, "shop_writer"),
      }),
    ),
  );
  await check("the sidecar has its owner's network, and the fixed and the former address reach it", () =>
    soon(async () => {
      const networks = await Promise.all(
        ["shop_dns", "shop_side"].map(async (name) =>
          fs.readlinkSync(`/proc/${(await containersOf(hosts, "engine", name))[0].State.Pid}/ns/net`),
        ),
      );
      const pages = await Promise.all(
        ["172.30.1.254", shop.formerAddress].map((address) => pageFrom(hosts, "shop_reader", address)),
      );
      return [
        ...expected("its network", networks[1], networks[0]),
        ...expected("the pages", pages, ["fixture image", "fixture image"]),
      ];
    }),
  );
  await Promise.all([
    check(
      "only the checkout that sent an untracked file removes it; the synced files follow a new user and a new commit",
      async () => {
        shell("git clone -q /srv/laptop/shop /srv/laptop/clone/shop");
        await up("clone/shop");
        const found = expected("the files after a fresh clone", await namesIn("shop_reader"), [
          "a.key",
          "b.key",
          "version",
        ]);
        const compose = JSON.parse(fs.readFileSync("/srv/laptop/shop/compose.yaml"));
        compose.services.writer.user = "90:91";
        fs.rmSync("/srv/laptop/shop/conf/b.key");
        commit(writeFiles("/srv/laptop/shop", { "compose.yaml": compose, "www/deep/follows": "3" }));
        await up("shop");
        const owners = async () => each(await seenBy(hosts, "shop_writer"), (facts) => facts.split(" ")[2]);
        return [
          ...found,
          ...(await soon(
            async () =>
              expected("the files after the sender's deploy", await namesIn("shop_reader"), ["a.key", "version"]),
            30_000,
          )),
          ...(await soon(
            async () =>
              differences(
                {
                  ".": "90:91",
                  "./deep": "90:91",
                  "./deep/follows": "90:91",
                  "./upload": "0:0",
                },
                await owners(),
              ),
            30_000,
          )),
          ...expected("the synced file", fs.readFileSync("/srv/shop/www/deep/follows", "utf8"), "3"),
        ];
      },
    ),
    check(
      "after `down`, `up` asks nothing, sends the same path, and renews only the volume in which the image has files",
      async () => {
        writeFiles("/srv/laptop/notes", { "certs/second": "2" });
        await up("notes");
        const aside = (await hosts.ask("engine", "GET", "/volumes")).Volumes.filter(
          ({ Name }) => Name.startsWith("notes_seeded") && Name.includes("aside"),
        );
        const seen = await Promise.all(["tls", "cache", "plain", "seeded"].map((name) => namesIn(`notes_${name}`)));
        return [
          ...expected("the files", seen, [["first", "second"], [], ["row"], ["seed"]]),
          ...expected(
            "the set-aside copy",
            aside.map(({ Mountpoint }) => fs.readdirSync(Mountpoint).sort()),
            [["row", "seed"]],
          ),
        ];
      },
    ),
  ]);
});

finish();
