// Regenerates the data beside this file with the daemon of a released, built checkout. All keys and passwords are
// test-only. ONLY=runs or ONLY=shop makes one swarm. Needs root on x86-64, a loop device, e2fsprogs, docker, dockerd,
// rsync, restic, haproxy, nft, iptables, WireGuard, htpasswd, git and gcc.
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { addDataPath, addressOf, allBytes, base64, filesOf, Hosts, names, run, until } from "../lib/hosts.mjs";
import { Outside, targetOf } from "../lib/outside.mjs";
import { differences } from "../lib/state.mjs";
import { dataOf, pagesAt, read, seenBy, shell, snapshotsOf, startEngineOnDisk, tunnelKey } from "./lib.mjs";

const [script, checkout, place] = process.argv.slice(1);
if (place !== "alone") throw new Error("run this as root, with run.sh");
const out = path.dirname(script);
const addresses = ["--advertise-addr", addressOf("m1"), "--listen-addr", addressOf("m1")];
const init = ["swarm", "init", ...addresses, "--cert-expiry", "175200h", "--dispatcher-heartbeat", "20s"];
const cli = [process.execPath, path.join(checkout, "bin/skep.js")];
const write = (name, manifest) => fs.writeFileSync(path.join(out, `${name}.json`), `${JSON.stringify(manifest)}\n`);
const common = fs.mkdtempSync(path.join(os.tmpdir(), "skep-make-"));
const users = shell("htpasswd -nbB -C 4 guest test-only").toString();

/** Writes files into a git checkout, and gives the flags that deploy it. */
function project(name, compose, { files = {}, isCommitted = true, root = "/srv" } = {}) {
  for (const [file, content] of Object.entries({ ...files, "compose.yaml": JSON.stringify(compose) })) {
    fs.mkdirSync(path.dirname(path.join(root, name, file)), { recursive: true });
    fs.writeFileSync(path.join(root, name, file), content);
  }
  if (isCommitted)
    shell(
      'cd "$1"; git init -q; git add -A; git -c user.name=fixture -c user.email=fixture@example.test commit --allow-empty -qm Change',
      path.join(root, name),
    );
  return ["stack", "deploy", "--prune", "--resolve-image", "never", "-c", `/srv/${name}/compose.yaml`, name];
}

const pack = (folder, kept, name) =>
  shell(
    'cd "$1"; to=$2; shift 2; rm -f */daemon.holder; tar --sparse --sort=name --numeric-owner -czf "$to" "$@"',
    folder,
    path.join(out, `${name}.tar.gz`),
    ...kept,
  );

/** Two managers and two workers with embedded engines, killed during an automatic deploy and the removal of a preview. */
async function runs(hosts, s) {
  const post = (where, body) => hosts.ask("m1", "POST", where, body);
  await Promise.all(names.map((name) => hosts.start(name)));
  await s(...init, "--snapshot-interval", "100", "--availability", "drain");
  for (const name of names.slice(1)) {
    const [role, availability] = name === "m2" ? ["Manager", "drain"] : ["Worker", "active"];
    const token = (await hosts.ask("m1", "GET", "/v1.47/swarm")).JoinTokens[role];
    await hosts.skep(
      name,
      "swarm",
      "join",
      "--availability",
      availability,
      "--advertise-addr",
      addressOf(name),
      "--listen-addr",
      addressOf(name),
      "--token",
      token,
      addressOf("m1"),
    );
  }
  await s("swarm", "update", "--traffic-encryption", "always");
  const access = await s(
    "access",
    "create",
    "previews",
    "--env",
    "--expires",
    "3650d",
    "--role",
    "deployer",
    "--stack",
    "pr-*",
    "--grant",
    "previews=2",
    "--grant",
    "host-network",
  );
  // Embedded engines have no overlay networks.
  const web = (version, more) => ({
    services: {
      web: { image: `web:${version}`, network_mode: "host", deploy: { update_config: { monitor: "1s" } }, ...more },
    },
  });
  const preview = {
    ...web(1, { volumes: ["rows:/data"], configs: ["page"] }),
    volumes: { rows: {} },
    configs: { page: { content: "page" } },
  };
  const auto = (name, version, number, more) => s(...project(name, web(version, more)), "--auto", `${number}`);

  // The number needs more than 32 bits, as those of GitHub do. Only a rollback that a user asked for is a hold.
  async function numbered() {
    await auto("free", 1, 20_000_000_814);
    await s(
      ...project("free", web(2, { labels: { "skep.sim": "exit=3" } })),
      "--auto",
      "20000000815",
      "--rollback-on-failure",
    ).catch(() => {});
    await s(...project("pulls", web(1, { pull_policy: "weekly" })));
    await s(
      "service",
      "create",
      "-q",
      "--no-resolve-image",
      "--name",
      "together",
      "--replicas",
      "2",
      "--data-writers",
      "replicas",
      "--mount",
      "src=uploads,dst=/data",
      "app:1",
    );
  }
  async function held() {
    await Promise.all(["undone", "dirty", "hotfix", "stopped", "half"].map((name) => auto(name, 1, 1)));
    await auto("undone", 2, 2);
    await s("stack", "rollback", "undone");
    await s(...project("dirty", web(2), { isCommitted: false }));
    await s("service", "update", "-q", "--no-resolve-image", "--env-add", "HOTFIX=1", "hotfix_web");
    await s("stack", "stop", "stopped");
  }
  async function previews() {
    await run(
      "env",
      [`SKEP_ACCESS=${access}`, ...cli, ...project("pr-1", preview), "--auto", "7", "--expires", "30d"],
      hosts.folder,
    );
    await s(...project("pr-plain", web(1)));
    await s(...project("closing", preview), "--expires", "30d");
    await s(
      "service",
      "create",
      "-d",
      "--no-resolve-image",
      "--name",
      "borrower",
      "--replicas",
      "0",
      "--config",
      "closing_page",
      "app:1",
    );
  }
  // These sites have no tasks. `shop` has sites that answer.
  async function routes() {
    await post("/v1.47/secrets/create", { Name: "users", Data: base64(users) });
    const site = (name, route, ...more) =>
      s(
        "service",
        "create",
        "-d",
        "--no-resolve-image",
        "--replicas",
        "0",
        "--name",
        name,
        "--http",
        `http://${route}:80`,
        ...more,
        "app:1",
      );
    await site("early", "guarded.test/early");
    await site("guarded", "guarded.test", "--http-password", "users", "--http-allow", "192.0.2.0/24");
    await site("late", "guarded.test/late");
    await site("left", "left.test", "--http-password", "users");
    await s("service", "rm", "left");
  }
  await Promise.all([numbered(), held(), previews().then(routes)]);

  // All of the above goes into a snapshot and into the backup. The work under way follows in the log.
  const raft = async () => (await hosts.ask("m2", "GET", "/skep/v1/status")).Swarm.Raft;
  const { LastIndex } = await raft();
  for (let at = 0; (await raft()).SnapshotIndex < LastIndex; at++) {
    const { ID, Version, Spec } = await hosts.ask("m1", "GET", "/v1.47/nodes/m2");
    await post(`/v1.47/nodes/${ID}/update?version=${Version.Index}`, { ...Spec, Labels: { count: `${at}` } });
  }
  const saved = await read(hosts, "m1");
  await s("system", "backup", "runs.backup");
  fs.writeFileSync(path.join(out, "runs.backup"), fs.readFileSync(path.join(hosts.folder, "runs.backup")));

  await s("stack", "rm", "--detach", "closing");
  await until(
    "the removal names its obstacle",
    120_000,
    async () => (await hosts.ask("m1", "GET", "/skep/v1/stacks/closing/history")).Preview.Obstacle,
    500,
  );
  await s(...project("brief", preview), "--expires", "20s");
  const { Token: token } = await post("/skep/v1/stacks/half/lock", { Auto: 9 });
  let state;
  await until("the swarm is at rest", 10_000, async () => {
    const before = await read(hosts, "m1");
    await pause(2000);
    state = await read(hosts, "m1");
    return differences(before, state).length === 0 && state.services.brief_web;
  });
  // So that the last entry that counts is known to be committed by what follows it.
  for (let at = 0; at < 3; at++) await post("/v1.47/configs/create", { Name: `end-${at}`, Data: base64("end") });
  await Promise.all(names.map((name) => hosts.stop(name, "SIGKILL")));
  write("runs", {
    checkout: shell('git -C "$1" rev-parse HEAD', checkout).toString().trim(),
    access,
    token,
    saved,
    state,
  });
  pack(hosts.folder, names, "runs");
}

/** One host with a real engine and a disk: protected routes, sent files, kept volumes, folders and incremental backups. */
async function shop(hosts, s) {
  const outside = await Outside.start(common);
  shell(
    'truncate -s 8G "$1"; mkfs.ext4 -q -m 0 -N 8192 -I 256 -O ^has_journal,^resize_inode "$1"',
    path.join(hosts.folder, "disk"),
  );
  const engine = await startEngineOnDisk(hosts);
  await hosts.start("m1", [], engine);
  await s(...init, ...addDataPath());
  shell(
    `cd "$1"; gcc -Os -static -nostdlib -fno-builtin -fno-stack-protector -fno-asynchronous-unwind-tables -s -Wl,--build-id=none -o program "$2"; chmod 755 program; echo fixture image >page
    tar -c program page | docker -H "$3" import -c 'CMD ["/program"]' - web:1
    tar -c program page | docker -H "$3" import -c 'CMD ["/program"]' -c 'VOLUME /data' - db:1`,
    common,
    path.join(out, "program.c"),
    engine,
  );
  for (const image of ["web:1", "db:1"]) await s("image", "push", "--build-host", engine, image);
  const app = (labels, more) => ({
    image: "skep.internal/web:1",
    labels: { "skep.drain": "0s" },
    deploy: { labels, update_config: { monitor: "1s" } },
    ...more,
  });
  const mounting = (mount, more) => app({}, { volumes: [mount], ...more });
  const site = (route, labels, more) => app({ "skep.http": `http://${route}:8080`, ...labels }, more);
  const seen = {};
  const first = {};

  // Only the CLI sees this checkout, as on a laptop. Release 2 brings the password, and other files.
  async function sent() {
    const root = path.join(common, "laptop");
    const release = (version, labels, more) => {
      const services = {
        web: site("shop.test", labels, { volumes: ["./page:/page:ro"] }),
        reader: mounting("./conf:/data:ro", { user: "70:71" }),
        writer: mounting("./www:/data"),
      };
      const files = {
        users,
        page: `fixture ${version}\n`,
        "conf/deep/grüße": allBytes,
        "conf/version": `${version}`,
        "www/follows": `${version}`,
        "www/edited": "project",
        [`www/only-${version}`]: "x",
      };
      const flags = project("shop", { services, ...more }, { files, root });
      return run(
        "unshare",
        [
          "--mount",
          "sh",
          "-ec",
          'mkdir -p /srv/shop; mount --bind "$0" /srv/shop; exec "$@"',
          `${root}/shop`,
          ...cli,
          "-H",
          `unix://${hosts.sock("m1")}`,
          ...flags,
        ],
        hosts.folder,
      );
    };
    shell('mkdir -p "$1"; cd "$1"; echo true >start; chmod 750 start; ln -s version link', `${root}/shop/conf`);
    await release(1, {});
    for (const name of ["edited", "upload"]) fs.writeFileSync(`/srv/shop/www/${name}`, "node");
    for (const name of ["shop_reader", "shop_writer"]) first[name] = await seenBy(hosts, name);
    await s(...project("side", { services: { early: site("shop.test/early") } }));
    fs.rmSync(`${root}/shop/www/only-1`);
    await release(2, { "skep.http.password": "users" }, { secrets: { users: { file: "users" } } });
    const side = {
      early: site("shop.test/early"),
      late: app({ "skep.http": "http://shop.test/late:8080,http://office.test:8080" }),
    };
    await s(...project("side", { services: side }));
    await s(
      ...project("gone", {
        services: { admin: site("office.test/admin", { "skep.http.allow": "127.0.0.2" }), news: site("news.test") },
      }),
    );
    await s("site", "maintenance", "on", "news.test");
    await s("stack", "rm", "gone");
  }
  // Kept volumes from an image and from a mount, a folder that is only read, and one that is written.
  async function kept() {
    const services = {
      declared: app({}, { image: "skep.internal/db:1" }),
      mounted: mounting("/data"),
      rows: mounting("rows:/data"),
    };
    await s(
      ...project("data", {
        services,
        volumes: { rows: {} },
        networks: { default: { driver_opts: { encrypted: "" } } },
      }),
    );
    for (const name of ["data_declared", "data_mounted"])
      fs.writeFileSync(path.join(await dataOf(hosts, name), "row"), name);
    await until(
      "the volumes are kept",
      600_000,
      async () => {
        const volumes = (await hosts.ask("m1", "GET", "/skep/v1/volume-records")).map(({ Name }) => Name);
        return (
          volumes.filter((name) => /^data_\w+\./.test(name)).length === 2 || Promise.reject(new Error(volumes.join()))
        );
      },
      2000,
    );
    const flags = project(
      "wiki",
      {
        services: {
          read: mounting("./read:/data"),
          written: app({ "skep.backup": "off" }, { volumes: ["./written:/data"] }),
        },
      },
      { files: { "read/row": "1", "written/row": "1" }, isCommitted: false },
    );
    await pause(3000);
    await s(...flags);
    fs.writeFileSync("/srv/wiki/written/row", "2");
    await s("stack", "rm", "wiki");
  }
  await Promise.all([sent(), kept()]);
  for (const name of ["shop_reader", "shop_writer", "data_declared", "data_mounted"])
    seen[name] = await seenBy(hosts, name);
  const pages = await pagesAt([
    "http://shop.test/",
    "http://guest:test-only@shop.test/",
    "http://shop.test/early",
    "http://shop.test/late",
    "http://guest:test-only@shop.test/late",
    "http://office.test/",
    "http://office.test/admin",
    "http://office.test/admin#127.0.0.2",
  ]);

  // The second backup reads only the changes. `alike` keeps its length and its mtime.
  const rests = () =>
    until(
      "the backups rest",
      400_000,
      async () =>
        (await hosts.ask("m1", "GET", "/skep/v1/backups")).Backups.every(
          ({ Last, Progress, State }) => State === "off" || (Last && !Progress),
        ),
      1000,
    );
  const rows = await dataOf(hosts, "data_rows");
  const change = (script) => (shell(`cd "$1"; ${script}; touch -d @1700000000 alike`, rows), filesOf(rows));
  change(
    "mkdir -m 2750 base; yes row | head -c 200000 >base/large; ln base/large hard; chown -R 70:71 base; for name in alike changed removed later; do echo 1 >$name; done; touch -d @1700000000 later",
  );
  await pause(3000);
  await s(
    "backup",
    "init",
    "--env-file",
    path.join(common, "keys.env"),
    "--recovery-key-file",
    "recovery.key",
    targetOf("shop"),
  );
  await rests();
  const backedUp = change("echo 2 >alike; echo 22 >changed; rm removed; echo 2 >added");
  await pause(3000);
  await s("backup", "run", "data_rows");
  await rests();
  const recoveryKey = fs.readFileSync(path.join(hosts.folder, "recovery.key"), "utf8").trim();
  const snapshots = await snapshotsOf(hosts, "data_rows");
  const state = await read(hosts, "m1");
  await s("backup", "run", "@state");
  await rests();
  // No backup has this change, and only the stored listing can tell.
  const unsaved = change("echo 3 >later; touch -d @1700000000 later");
  write("shop", { recoveryKey, tunnelKey: tunnelKey(), pages, seen, first, backedUp, unsaved, snapshots, state });
  await s("node", "update", "--label-add", "end=1", "m1");
  await hosts.stop("m1", "SIGKILL");
  await hosts.stop("engine");
  // Of the engine only the volumes stay, so that any version can open the disk. The copy leaves out the free blocks.
  shell(
    `cd /srv/engine; ls | grep -vx -e volumes -e engine-id | xargs rm -rf; rm -rf /srv/*/.git; cd "$1"
    mount -o remount,ro /srv; e2image -raf disk clean; mv clean disk`,
    hosts.folder,
  );
  pack(hosts.folder, ["m1", "disk"], "shop");
  await outside.stop();
  shell('rm -rf "$1"/*/*/locks', outside.folder);
  pack(outside.folder, ["shop"], "target");
}

for (const part of [runs, shop].filter(({ name }) => (process.env.ONLY ?? name) === name)) {
  const hosts = new Hosts(checkout, fs.mkdtempSync(path.join(os.tmpdir(), "skep-make-")));
  try {
    await part(hosts, (...args) => hosts.skep("m1", ...args));
  } catch (error) {
    console.error(error, hosts.tail("m1", 20));
    process.exit(1);
  }
}
console.log("made");
