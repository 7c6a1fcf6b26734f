// Makes the data beside this file again, with the daemon of a released, built checkout. All keys and passwords are made
// here, and protect nothing. ONLY=stacks, drill, rollback or shop makes one swarm.
// Needs root on x86-64, dockerd, rsync, restic, haproxy, nft, iptables, pebble, htpasswd, git, openssl and gcc.
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import {
  addDataPath,
  addressOf,
  allBytes,
  askSite,
  askWith,
  base64,
  filesOf,
  Hosts,
  names,
  pushImage,
  resultIn,
  run,
  until,
} from "../lib/hosts.mjs";
import {
  binding,
  centuryMs,
  directoryUrl,
  hookUrl,
  Outside,
  outsideHost,
  startAuthority,
  targetOf,
} from "../lib/outside.mjs";
import { differences, read } from "../lib/state.mjs";

const [script, checkout, place] = process.argv.slice(1);
if (place !== "alone") throw new Error("run this as root, with run.sh");
const out = path.dirname(script);
const addresses = ["--advertise-addr", addressOf("m1"), "--listen-addr", addressOf("m1")];
const init = ["swarm", "init", ...addresses, "--cert-expiry", "175200h", "--dispatcher-heartbeat", "20s"];
const write = (name, manifest) => fs.writeFileSync(path.join(out, `${name}.json`), `${JSON.stringify(manifest)}\n`);

const common = fs.mkdtempSync(path.join(os.tmpdir(), "skep-make-"));
const shell = (script, ...args) =>
  execFileSync("sh", ["-ec", script, "-", ...args], { cwd: common, stdio: ["ignore", "pipe", "pipe"] });
const users = shell("htpasswd -nbB -C 4 guest test-only").toString();
const fails = (promise) =>
  promise.then(
    (said) => Promise.reject(new Error(`it should have failed: ${said}`)),
    () => {},
  );

/** Writes a Compose file into a git checkout below /srv, and gives the flags that deploy it. */
function project(name, file, subject) {
  fs.mkdirSync(`/srv/${name}`, { recursive: true });
  fs.writeFileSync(`/srv/${name}/compose.yaml`, JSON.stringify(file));
  if (subject)
    shell(
      'cd "$1"; git init -q; git add compose.yaml; git -c user.name=fixture -c user.email=fixture@example.test commit -qm "$2"',
      `/srv/${name}`,
      subject,
    );
  return ["stack", "deploy", "--prune", "--resolve-image", "never", "-c", `/srv/${name}/compose.yaml`, name];
}

function pack(folder, kept, name) {
  for (const each of kept) fs.rmSync(path.join(folder, each, "daemon.holder"), { force: true });
  execFileSync("tar", [
    "-C",
    folder,
    "--sparse",
    "--sort=name",
    "--owner=0",
    "--group=0",
    "-czf",
    path.join(out, `${name}.tar.gz`),
    ...kept,
  ]);
}

async function made(body) {
  const hosts = new Hosts(checkout, fs.mkdtempSync(path.join(os.tmpdir(), "skep-make-")));
  try {
    await body(hosts, (...args) => hosts.skep("m1", ...args), hosts.folder);
  } catch (error) {
    console.error(hosts.tail("m1", 20));
    throw error;
  } finally {
    await hosts.stopAll();
  }
}

/** Two managers and two workers with embedded engines, killed during a deploy, a rollback and a `service run`. */
async function stacks(hosts, s, folder) {
  const get = (where) => hosts.ask("m1", "GET", where);
  const post = (where, body) => hosts.ask("m1", "POST", where, body);
  const service = async (name) => (await get("/v1.47/services?status=true")).find(({ Spec }) => Spec.Name === name);
  const paused = (name) =>
    until(`${name} is paused`, 180_000, async () => (await service(name)).UpdateStatus?.State === "paused", 300);
  const create = (name, ...more) => s("service", "create", "--no-resolve-image", "--name", name, ...more);
  const update = (...more) => s("service", "update", "--no-resolve-image", ...more);
  const join = async (name, role) => {
    await hosts.start(name);
    await hosts.skep(
      name,
      "swarm",
      "join",
      "--advertise-addr",
      addressOf(name),
      "--listen-addr",
      addressOf(name),
      "--token",
      await s("swarm", "join-token", "-q", role),
      addressOf("m1"),
    );
  };
  // Embedded engines have no overlay networks.
  const app = (image, more) => ({ image, network_mode: "host", ...more });

  await hosts.start("m1");
  await s(...init, "--snapshot-interval", "100", "--availability", "drain");
  await join("m2", "manager");
  await s("node", "update", "--availability", "drain", "m2");
  for (const name of ["w1", "w2"]) await join(name, "worker");
  await s("node", "update", "--label-add", "disk=old", "w1");
  await post("/v1.47/secrets/create", { Name: "hook", Data: base64(hookUrl) });
  await s("swarm", "update", "--notify-secret", "hook", "--proxy-protocol", "10.9.0.0/24");
  const access = await s(
    "access",
    "create",
    "ci",
    "--env",
    "--expires",
    "3650d",
    "--role",
    "deployer",
    "--stack",
    "mall",
    "--grant",
    "host-network",
  );
  const asCi = (...args) =>
    run("env", [`SKEP_ACCESS=${access}`, process.execPath, path.join(checkout, "bin/skep.js"), ...args], folder);

  // Five releases: the first, a deployer's, a change by hand, a failed one and its rollback. Only release 1 has `cache`.
  async function releases() {
    const mall = (version, others, more) => {
      fs.mkdirSync("/srv/mall", { recursive: true });
      fs.writeFileSync("/srv/mall/key", version === 1 ? allBytes : `key ${version}`);
      const web = app(`web:${version}`, {
        secrets: ["key"],
        configs: ["page"],
        depends_on: ["db"],
        deploy: { replicas: 2 },
        ...more,
      });
      return {
        services: { web, db: app("db:1", { volumes: ["rows:/data"] }), ...others },
        volumes: { rows: {} },
        secrets: { key: { file: "key" } },
        configs: { page: { content: `page ${version}` } },
      };
    };
    await s(...project("mall", mall(1, { cache: app("cache:1") }), "Open the mall"));
    await asCi(...project("mall", mall(2, { search: app("search:1") }), "Add a search"), "--message", "Grüße, 日本語");
    await update("-q", "--env-add", "HOTFIX=1", "mall_search");
    await fails(
      s(
        ...project("mall", mall(3, { search: app("search:3") }, { labels: { "skep.sim": "exit=3" } })),
        "--rollback-on-failure",
      ),
    );
    await s("service", "scale", "mall_web=3");
  }
  async function stopped() {
    const tick = app("job:1", {
      command: "true",
      deploy: { mode: "replicated-job", labels: { "skep.cron": "30 2 29 2 *" } },
    });
    await s(
      ...project("rest", {
        services: { web: app("web:1", { depends_on: ["db"], deploy: { replicas: 2 } }), db: app("db:1"), tick },
      }),
    );
    await s("stack", "stop", "rest");
  }
  // Pinned replicas, and replicas that wrote copies of their own before they were pinned.
  async function pinned() {
    await create(
      "pinned",
      "-q",
      "--replicas",
      "2",
      "--data-policy",
      "pin",
      "--mount",
      "src=uploads,dst=/data",
      "app:1",
    );
    await create(
      "split",
      "-q",
      "--replicas",
      "2",
      "--replicas-max-per-node",
      "1",
      "--mount",
      "src=photos,dst=/data",
      "app:1",
    );
    await update("-q", "--replicas-max-per-node", "0", "--data-policy", "pin", "split");
  }
  // Two failed updates after a good revision, whose tasks need a secret that was removed. And the lines of a crash.
  async function failures() {
    await post("/v1.47/secrets/create", { Name: "removed", Data: base64(allBytes) });
    await create(
      "shaky",
      "-q",
      "--replicas",
      "2",
      "--secret",
      "removed",
      "--update-order",
      "start-first",
      "--restart-delay",
      "1s",
      "app:1",
    );
    for (const image of ["app:2", "app:3"]) {
      await update(
        "-d",
        "--image",
        image,
        "--secret-rm",
        "removed",
        "--container-label-add",
        "skep.sim=fail=start",
        "shaky",
      );
      await paused("shaky");
    }
    await s("secret", "rm", "removed");
    await create(
      "crashed",
      "-d",
      "--mode",
      "replicated-job",
      "--restart-condition",
      "none",
      "--constraint",
      "node.hostname==w1",
      "app:1",
      "sh",
      "-c",
      "echo grüße; echo no database >&2; exit 3",
    );
    await until(
      "the lines are kept",
      120_000,
      () => fs.readdirSync(path.join(folder, "w1/failed-logs")).some(Boolean),
      300,
    );
  }
  // Embedded engines have no ingress network, so these sites have no tasks. `shop` has sites that answer.
  async function sites() {
    await post("/v1.47/secrets/create", { Name: "users", Data: base64(users) });
    await post("/v1.47/configs/create", { Name: "closed", Data: base64("fixture closed") });
    const site = (name, ...more) => create(name, "-d", "--replicas", "0", ...more, "app:1");
    await site(
      "guarded",
      "--http",
      "http://guarded.test:80",
      "--http-password",
      "users",
      "--http-allow",
      "192.0.2.0/24",
      "--http-maintenance-page",
      "closed",
      "--http-log",
      "false",
    );
    await site(
      "ordered",
      "--http",
      "http://ordered.test:80",
      "--update-order",
      "stop-first",
      "--update-failure-action",
      "pause",
    );
    await site("left", "--http", "http://left.test:80", "--http-password", "users");
    await s("service", "rm", "left");
    await post("/skep/v1/sites/guarded.test/maintenance");
  }
  // The rollback of `undo` will wait for its database, because no node has the label any more.
  async function undone() {
    const undo = (version, constraints) => ({
      services: {
        web: app(`web:${version}`, { depends_on: ["db"] }),
        db: app(`db:${version}`, { deploy: { placement: { constraints } } }),
      },
    });
    await s(...project("undo", undo(1, ["node.labels.disk==old"])));
    await s(...project("undo", undo(2, [])));
    await s("node", "update", "--label-rm", "disk", "w1");
    await s(...project("half", { services: { one: app("app:1"), two: app("app:1") } }));
  }
  await Promise.all([releases(), stopped().then(pinned).then(sites), failures().then(undone)]);
  await create("tick", "-d", "--mode", "replicated-job", "--cron", "30 2 29 2 *", "job:1", "true");

  // All of the above goes into a snapshot and into the backup. The work under way follows in the log.
  const raft = async () => (await hosts.ask("m2", "GET", "/skep/v1/status")).Swarm.Raft;
  const { LastIndex } = await raft();
  for (let at = 0; (await raft()).SnapshotIndex < LastIndex; at++) {
    const { ID, Version, Spec } = await get("/v1.47/nodes/m2");
    await post(`/v1.47/nodes/${ID}/update?version=${Version.Index}`, { ...Spec, Labels: { count: `${at}` } });
  }
  const saved = await read(hosts, "m1");
  await s("system", "backup", "stacks.backup");
  fs.writeFileSync(path.join(out, "stacks.backup"), fs.readFileSync(path.join(folder, "stacks.backup")));
  const crashLines = (
    await hosts.call("m1", "GET", "/v1.47/services/crashed/logs?stdout=1&stderr=1&timestamps=1&failed=1")
  ).bytes.toString("base64");

  await post("/skep/v1/stacks/undo/rollback", { Force: true });
  const { Token: token } = await post("/skep/v1/stacks/half/lock", {
    Commit: "9f3c2ab".padEnd(40, "0"),
    Subject: "Half way",
    Dirty: true,
  });
  await post(`/skep/v1/stacks/half/deploy?lock=${token}`, {
    Services: ["half_one", "half_two"].map((Name) => ({ Name, After: [], Pending: true })),
  });
  const { ID, Version, Spec } = await get("/v1.47/services/half_one");
  Spec.TaskTemplate.ContainerSpec.Image = "app:2";
  await post(`/v1.47/services/${ID}/update?version=${Version.Index}&lock=${token}`, Spec);
  const { ID: runId } = await post("/skep/v1/services/rest_db/run", { Cmd: ["echo", "once"] });
  const renew = () =>
    Promise.all([post(`/skep/v1/stacks/half/renew?lock=${token}`), post(`/skep/v1/runs/${runId}/renew`)]);
  let state;
  await until("the swarm is at rest", 300_000, async () => {
    const before = await read(hosts, "m1");
    for (let at = 0; at < 4; at++) await renew().then(() => pause(2000));
    state = await read(hosts, "m1");
    const moved = differences(before, state);
    return moved.length === 0 || Promise.reject(new Error(moved.join("; ")));
  });
  // So that the last entry that counts is known to be committed by what follows it.
  for (let at = 0; at < 3; at++) await renew();
  await Promise.all(names.map((name) => hosts.stop(name, "SIGKILL")));
  write("stacks", {
    checkout: execFileSync("git", ["-C", checkout, "rev-parse", "HEAD"]).toString().trim(),
    token,
    runId,
    crashLines,
    saved,
    state,
  });
  pack(folder, names, "stacks");
}

/** That backup, restored as a drill. */
async function drill(hosts, s, folder) {
  await hosts.start("m1");
  await s("system", "restore", "--drill", ...addresses, path.join(out, "stacks.backup"));
  await until("the node is Ready", 60_000, async () =>
    (await hosts.ask("m1", "GET", "/v1.47/nodes")).some(
      ({ ManagerStatus, Status }) => ManagerStatus?.Leader && Status.State === "ready",
    ),
  );
  await hosts.stop("m1");
  pack(folder, ["m1"], "drill");
}

/** One manager, killed between a deployer's request for a rollback and its first step. */
async function rollback(hosts, s, folder) {
  await hosts.start("m1");
  await s(...init);
  const access = await s(
    "access",
    "create",
    "ci",
    "--env",
    "--expires",
    "3650d",
    "--role",
    "deployer",
    "--stack",
    "back",
    "--grant",
    "host-network",
  );
  for (const [version, other] of [
    [1, "cache"],
    [2, "search"],
  ]) {
    const app = (name, more) => ({ image: `${name}:${version}`, network_mode: "host", ...more });
    const services = { web: app("web", { configs: ["page"], depends_on: ["db"] }), db: app("db"), [other]: app(other) };
    await s(...project("back", { services, configs: { page: { content: `page ${version}` } } }));
  }
  const { Steps, refused } = await askWith(access, "m1", "POST", "/skep/v1/stacks/back/rollback", {});
  await hosts.stop("m1", "SIGKILL");
  if (Steps?.length !== 5) throw new Error(`the rollback has other steps: ${refused ?? JSON.stringify(Steps)}`);
  pack(folder, ["m1"], "rollback");
}

/** One host with a real engine: sites with rules, a certificate from an external account, folders, and their backups. */
async function shop(hosts, s) {
  const get = (where) => hosts.ask("m1", "GET", where);
  const volume = async (name) => (await hosts.ask("engine", "GET", `/volumes/${name}`)).Mountpoint;
  const outside = await Outside.start(common);
  shell(
    'gcc -Os -static -nostdlib -fno-builtin -fno-stack-protector -fno-asynchronous-unwind-tables -s -Wl,--build-id=none -o program "$1"; chmod 755 program',
    path.join(out, "program.c"),
  );
  const end = `${new Date(Date.now() + centuryMs).toISOString().replace(/\D/g, "").slice(0, 14)}Z`;
  const authority = shell(
    `printf '[ca]\\ndefault_ca=c\\n[c]\\ndatabase=db\\nnew_certs_dir=.\\nrand_serial=yes\\ndefault_md=sha256\\npolicy=p\\ncopy_extensions=copy\\n[p]\\ncommonName=supplied\\n' >conf; touch db
    openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=authority -addext subjectAltName=IP:$1 -addext basicConstraints=CA:TRUE -keyout key -out csr
    openssl ca -batch -notext -selfsign -config conf -keyfile key -startdate 20200101000000Z -enddate $2 -in csr -out crt; cat crt key`,
    outsideHost,
    end,
  ).toString();
  startAuthority(common, authority);

  await hosts.start("m1", [], await hosts.startEngine({ hasNetworks: true }));
  await s(...init, ...addDataPath());
  await hosts.ask("m1", "POST", "/v1.47/secrets/create", {
    Name: "account",
    Data: base64(`${binding.id}:${binding.key}\n`),
  });
  await s(
    "swarm",
    "update",
    "--acme-directory",
    directoryUrl,
    "--acme-cacert",
    path.join(common, "crt"),
    "--acme-email",
    "admin@example.test",
    "--acme-eab-secret",
    "account",
  );
  await s("access", "create", "ci", "--env", "--expires", "3650d", "--role", "deployer", "--stack", "data");
  const images = [];
  for (const Tag of ["1", "2"]) {
    const tar = "tar --owner=0 --group=0 --mtime=@1700000000 -c";
    const post = (route, { id, query, body }) =>
      hosts.ask("m1", "POST", `/skep/v1${route.replace("{id}", id)}${query}`, body);
    images.push(
      await pushImage(post, {
        Name: "web",
        Tag,
        layers: [shell(`${tar} program`), shell(`echo "fixture $1" >page; ${tar} page`, Tag)],
      }),
    );
  }
  await until("the images are ready", 60_000, async () => (await get("/skep/v1/images")).every(({ Ready }) => Ready));
  const app = (labels, more) => ({
    image: "skep.internal/web:1",
    labels: { "skep.drain": "0s" },
    deploy: { labels, update_config: { monitor: "1s" } },
    ...more,
  });

  // Release 2 has another image, and lacks the protected path /old.
  const pages = {};
  async function sites() {
    const web = app({
      "skep.http": "shop.test:8080",
      "skep.http.headers": "X-Robots-Tag: noindex",
      "skep.http.sticky": "true",
      "skep.http.compress": "true",
    });
    const admin = app({
      "skep.http": "shop.test/admin:8080",
      "skep.http.password": "users",
      "skep.http.strip-path": "true",
    });
    const old = app({ "skep.http": "shop.test/old:8080,http://office.test:8080", "skep.http.allow": "127.0.0.2" });
    const news = app({ "skep.http": "http://news.test:8080", "skep.http.maintenance-page": "closed" });
    const rest = { secrets: { users: { file: "users" } }, configs: { closed: { content: "fixture closed" } } };
    const first = project("shop", { services: { web, admin, old, news }, ...rest });
    fs.writeFileSync("/srv/shop/users", users);
    // No name leads to this host, so the order needs force.
    await s(...first, "--detach");
    await until("the certificate is there", 240_000, async () => {
      await hosts.ask("m1", "POST", "/skep/v1/sites/shop.test/retry?force=true").catch(() => {});
      await pause(5000);
      return (
        (await askSite("https://shop.test/")).status === 200 &&
        (await get("/skep/v1/stacks/shop/history")).Releases[0].Result !== "deploying"
      );
    });
    await s(...first);
    const office = app({ "skep.http": "http://office.test:8080", "skep.http.allow": "127.0.0.2" });
    await s(
      ...project("shop", {
        services: { web: { ...web, image: "skep.internal/web:2" }, admin, old: office, news },
        ...rest,
      }),
    );
    await s("site", "maintenance", "on", "news.test");
    await s(...project("blog", { services: { web: app({ "skep.http": "http://blog.test:8080" }) } }));
    await s("stack", "stop", "blog");
    const urls = [
      "https://shop.test/",
      "https://shop.test/admin/a",
      "https://guest:wrong@shop.test/admin/a",
      "https://guest:test-only@shop.test/admin/a",
      "https://shop.test/old",
    ];
    for (const url of [
      ...urls,
      "http://office.test/",
      "http://office.test/#127.0.0.2",
      "http://news.test/",
      "http://blog.test/",
    ])
      pages[url] = await askSite(url);
  }

  const [files, dump] = [{}, "insert into rows values ('grüße');"];
  async function data() {
    // A folder that had files gets no home. Its stack is removed.
    shell("mkdir -p /srv/wiki/pages; echo kept >/srv/wiki/pages/first");
    await s(...project("wiki", { services: { db: app({}, { volumes: ["./pages:/data"] }) } }));
    await s("stack", "rm", "wiki");
    const mounting = (source, labels = {}) => app(labels, { volumes: [`${source}:/data`] });
    const services = {
      folder: mounting("./rows", { "skep.backup.keep": "90d" }),
      converted: mounting("./media"),
      shrunk: mounting("shrunk"),
      dumped: mounting("dumped", { "skep.backup.dump": "/program dump", "skep.backup.load": "/program load" }),
    };
    await s(...project("data", { services, volumes: { shrunk: {}, dumped: {} } }));
    const script = `cd "$1"; mkdir -m 2750 base; echo kept >"base/a row"; ln "base/a row" hard; ln -s /etc/x soft; echo hi >grüße; yes "$2" | head -c 200000 >large
      truncate -s 8M sparse; echo end >>sparse; chown -R 70:71 base; chmod 600 hard; find . -exec touch -h -d @1700000000 {} +`;
    for (const at of ["/srv/data/rows", "/srv/data/media", await volume("data_shrunk")])
      shell(script, at, path.basename(at));
    fs.writeFileSync(path.join(await volume("data_dumped"), "row"), dump);
    await s("volume", "convert", "/srv/data/media");
    for (const name of ["data_media", "data_shrunk"]) files[name] = filesOf(await volume(name));
    files["/srv/data/rows"] = filesOf("/srv/data/rows");
  }
  await Promise.all([sites(), data()]);

  const rests = () =>
    until(
      "the backups rest",
      400_000,
      async () => (await get("/skep/v1/backups")).Backups.every(({ Last, Progress }) => Last && !Progress),
      1000,
    );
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
  await s("backup", "run", "--test-restore", "/srv/data/rows", "data_dumped");
  await s("backup", "update", "--verify", "read");
  // A shorter keep in a deployer's stack, and a sudden loss.
  await s("service", "update", "-d", "--backup-keep", "7d", "data_folder");
  fs.rmSync(path.join(await volume("data_shrunk"), "large"));
  await s("backup", "run", "data_shrunk").catch(() => {});
  await rests();
  const snapshots = {};
  for (const name of Object.keys(files))
    snapshots[name] = resultIn(
      (await hosts.call("m1", "GET", `/skep/v1/backups/${encodeURIComponent(name)}/snapshots`)).bytes,
    );
  const state = await read(hosts, "m1");
  await s("backup", "run", "@state");
  await rests();
  const recoveryKey = fs.readFileSync(path.join(hosts.folder, "recovery.key"), "utf8").trim();
  write("shop", { recoveryKey, authority, images, pages, files, dump, snapshots, state });
  await s("node", "update", "--label-add", "end=1", "m1");
  await hosts.stop("m1", "SIGKILL");
  pack(hosts.folder, ["m1"], "shop");
  await outside.stop();
  // A killed restic leaves its lock.
  shell("rm -rf target/*/*/locks");
  pack(outside.folder, ["shop"], "target");
}

for (const part of [stacks, drill, rollback, shop]) if ((process.env.ONLY ?? part.name) === part.name) await made(part);
console.log("made");
