// Makes the data of this directory with a released checkout. Use the oldest supported dockerd, because the data keeps
// its containers.
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { commit, onLaptop, writeFiles } from "../a81e8b05/lib.mjs";
import {
  containerOf,
  moveToFixedDirectory,
  onWorker,
  rootOf,
  startWorkerOnDisk,
  writeLarge,
} from "../e0a68b79/lib.mjs";
import { dataOf, shell, startEngineOnDisk } from "../e4d4c45b/lib.mjs";
import { addDataPath, addressOf, base64, Hosts, until } from "../lib/hosts.mjs";
import { binding, directoryUrl, Outside, outsideHost, startAuthority, targetOf } from "../lib/outside.mjs";
import { differences } from "../lib/state.mjs";
import { dnsToken, pages, problemsOf, read, refuseDownloads, serveLogin, startDnsProvider } from "./lib.mjs";

const [script, checkout, place] = process.argv.slice(1);
if (place !== "alone") throw new Error("run this as root, with run.sh");
const out = path.dirname(script);
const hosts = new Hosts(checkout, fs.mkdtempSync(path.join(os.tmpdir(), "skep-make-")));
const s = (...args) => hosts.skep("m1", ...args);
const get = (where) => hosts.ask("m1", "GET", where);
const at = (name) => ["--advertise-addr", addressOf(name), "--listen-addr", addressOf(name)];
const pack = (directory, kept, name) =>
  shell(
    'cd "$1"; to=$2; shift 2; rm -f */daemon.holder; tar --sparse --sort=name --numeric-owner -czf "$to" "$@"',
    directory,
    path.join(out, `${name}.tar.gz`),
    ...kept,
  );
const hasProblem = (kind) =>
  until(kind, 120_000, async () => (await problemsOf(hosts)).some((line) => line.startsWith(kind)), 1000);
const backupsRest = () =>
  until(
    "the backups rest",
    400_000,
    async () => (await get("/skep/v1/backups")).Backups.every(({ Progress }) => !Progress),
    1000,
  );
const manifest = { checkout: shell('git -C "$1" rev-parse HEAD', checkout).toString().trim() };

/** All daemons share one network namespace, so only m1 runs the proxy. */
async function join(name, role, ...flags) {
  await hosts
    .skep(
      name,
      "swarm",
      "join",
      ...at(name),
      ...flags,
      "--token",
      (await get("/v1.47/swarm")).JoinTokens[role],
      addressOf("m1"),
    )
    .catch(() => {});
  await until(`${name} has joined`, 180_000, () => s("node", "update", "--label-add", "skep.http=off", name), 500);
  await until(
    `${name} is ready`,
    180_000,
    () =>
      get(`/v1.47/nodes/${name}`).then(
        ({ Status, ManagerStatus }) =>
          Status.State === "ready" && (role === "Worker" || ManagerStatus.Reachability === "reachable"),
      ),
    500,
  );
}

const onM1 = { constraints: ["node.role==manager"] };
const saved = (more) => ({
  image: "skep.internal/web:1",
  labels: { "skep.drain": "0s" },
  network_mode: "host",
  ...more,
  deploy: { update_config: { monitor: "1s" }, placement: onM1, ...more?.deploy },
});
const app = (more) =>
  saved({ ...more, deploy: { ...more?.deploy, labels: { "skep.backup": "off", ...more?.deploy?.labels } } });
const site = (labels) => app({ network_mode: undefined, deploy: { labels } });
const project = (name, compose, files) =>
  commit(writeFiles(`/srv/laptop/${name}`, { "compose.yaml": compose, ...files }));
const up = (name, ...args) => onLaptop(hosts, name, "compose", "up", "-d", ...args);

/** The provider refuses to delete the order's TXT record. The service of private.shop.test is removed, but its rule stays. */
async function sites() {
  const provider = await startDnsProvider([], { refusesDeletes: true });
  manifest.pem = shell(
    'cd "$1"; openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 36500 -subj /CN=fixture -addext subjectAltName=IP:$2 -keyout key -out crt; cat crt key',
    hosts.directory,
    outsideHost,
  ).toString();
  startAuthority(hosts.directory, manifest.pem);
  for (const [Name, data] of [
    ["account", `${binding.id}:${binding.key}`],
    ["dns-token", dnsToken],
  ])
    await hosts.ask("m1", "POST", "/v1.47/secrets/create", { Name, Data: base64(`${data}\n`) });
  await s(
    "swarm",
    "update",
    "--acme-directory",
    directoryUrl,
    "--acme-cacert",
    "crt",
    "--acme-email",
    "admin@example.test",
    "--acme-eab-secret",
    "account",
    "--acme-dns-domain",
    "shop.test",
    "--acme-dns-domain",
    "lab.test",
    "--acme-dns-secret",
    "cloudflare:dns-token",
  );
  project("login", { services: { app: site({ "skep.http": "login.shop.test:8081,secure.shop.test:8443/tls" }) } });
  serveLogin(hosts, manifest.pem);
  await up("login").catch(() => {});
  const behindLogin = (name) =>
    site({ "skep.http": `${name}.shop.test:8080`, "skep.http.auth": "login.shop.test/verify" });
  const services = {
    wiki: behindLogin("wiki"),
    www: site({
      "skep.http": "www.shop.test:8080",
      "skep.http.redirect-paths": "/old /new/\n/docs https://docs.example.test/\n",
    }),
  };
  // Without name servers to ask, the leader waits two minutes for the record.
  await until(
    "the wildcard is issued",
    400_000,
    async () => (await get("/skep/v1/sites")).every(({ Certificate }) => Certificate?.NotAfter),
    2000,
  );
  for (const more of [{ private: behindLogin("private") }, {}]) {
    project("office", { services: { ...services, ...more } });
    await up("office", "--wait", "--remove-orphans");
  }
  Object.assign(manifest, { records: provider.records, pages: await pages() });
}

/** Each leaves a row on w1 that the tasks no longer see. w1's engine cannot pull. */
async function copies() {
  const deploy = (name, deploy) => (
    project(name, {
      services: { db: app({ image: "web:1", pull_policy: "never", volumes: ["rows:/data"], deploy }) },
      volumes: { rows: {} },
    }),
    up(name, "--wait")
  );
  const leaveRow = (name) => fs.writeFileSync(onWorker(hosts, `/srv/engine/volumes/${name}_rows/_data/row`), name);
  const both = { replicas: 2, placement: { max_replicas_per_node: 1 } };
  const departed = async (name) => {
    await deploy(name, both);
    leaveRow(name);
    await deploy(name, { replicas: 2 });
    await hasProblem(`volume-split ${name}_rows`);
  };
  const setAside = async () => {
    await deploy("aside");
    fs.writeFileSync(path.join(await dataOf(hosts, "aside_db"), "row"), "home");
    await deploy("aside", both);
    leaveRow("aside");
    await deploy("aside");
    await deploy("aside", { placement: {} });
    await s("volume", "move", "-q", "aside_rows", "w1");
  };
  const failedOver = async () => {
    const labels = { "skep.data": "prefer" };
    await deploy("failover", { labels, placement: { constraints: ["node.role==worker"] } });
    leaveRow("failover");
    await deploy("failover", { labels });
    fs.writeFileSync(path.join(await dataOf(hosts, "failover_db"), "row"), "home");
  };
  await Promise.all([
    departed("departed"),
    departed("dismissed").then(() => s("volume", "dismiss", "dismissed_rows")),
    setAside(),
    failedOver(),
  ]);
}

async function files() {
  // A task has modified three files of a large synced mount. `taken` was replaced, and `clash` is in conflict.
  for (const version of [1, 2]) {
    writeLarge("/srv/laptop/gallery/www", version);
    project(
      "gallery",
      { services: { web: saved({ user: "70:71", volumes: ["./www:/data"] }) } },
      { "www/edited": "1", "www/taken": `${version}`, "www/clash": `${version}` },
    );
    await up("gallery", "--wait", ...(version === 1 ? [] : ["--replace-changed", "./www/taken"]));
    if (version === 1) writeFiles("/srv/gallery/www", { edited: "task", taken: "task", clash: "task" });
  }
  fs.writeFileSync(path.join(await rootOf(hosts, "gallery_web"), "note"), "kept");
  await s("compose", "-p", "gallery", "restart");
  manifest.container = (await containerOf(hosts, "gallery_web")).Id;
  // These checkouts are on the server.
  const checkouts = {
    blog: ["./data:/data", "./site:/site:ro", "./app.conf:/app.conf"],
    notes: ["./app.conf:/app.conf:ro", "./site:/site:ro", "capped:/capped", "stuck:/stuck"],
  };
  for (const [name, volumes] of Object.entries(checkouts)) {
    writeFiles(`/srv/${name}`, {
      "compose.yaml": { services: { web: saved({ volumes }) }, volumes: { capped: {}, stuck: {} } },
      "data/row": name,
      "site/index": name,
      "app.conf": name,
    });
    await s("compose", "-f", `/srv/${name}/compose.yaml`, "up", "--wait");
  }
  for (const name of ["capped", "stuck"]) fs.writeFileSync(`/srv/engine/volumes/notes_${name}/_data/row`, name);
  // Only compared: an emulated platform, linked paths, and the sidecar that a port comes from.
  const reader = (directory) => app({ volumes: [`./tree/${directory}:/data`], deploy: { replicas: 0 } });
  const services = {
    arm: app({ image: "web:1", pull_policy: "never", platform: "linux/arm64", deploy: { replicas: 0 } }),
    a: reader("a"),
    b: reader("b"),
    all: { ...reader(""), profiles: ["tools"] },
  };
  project("idle", {
    services: {
      ...services,
      vpn: app({ network_mode: undefined, deploy: { replicas: 0 } }),
      side: { image: "skep.internal/web:1", network_mode: "service:vpn", ports: ["8090:8080"] },
    },
  });
  await up("idle");
}

/** A saved file disappears, one restore test meets a download cap, and another an error without a reason. */
async function backups(outside) {
  await s("backup", "init", "--env-file", "keys.env", "--recovery-key-file", "recovery.key", targetOf("shop"));
  await s("backup", "update", "--checkouts", "on");
  await s("backup", "run", "-q");
  await backupsRest();
  await s("backup", "run", "-q", "@state");
  fs.rmSync("/srv/notes/app.conf");
  refuseDownloads(outside);
  await s("backup", "run", "-q", "@files:notes").catch(() => {});
  await s("backup", "run", "-q", "--test-restore", "notes_capped", "notes_stuck").catch(() => {});
  await backupsRest();
}

try {
  moveToFixedDirectory(hosts);
  const outside = await Outside.start(hosts.directory);
  shell(
    'cd "$1"; for disk in disk disk-w1; do truncate -s 8G $disk; mkfs.ext4 -q -m 0 -N 8192 -I 256 -O ^has_journal,^resize_inode $disk; done',
    hosts.directory,
  );
  const dataPath = addDataPath();
  const engine = await startEngineOnDisk(hosts);
  await hosts.start("m1", [], engine);
  await s(
    "swarm",
    "init",
    ...at("m1"),
    ...dataPath,
    "--cert-expiry",
    "175200h",
    "--dispatcher-heartbeat",
    "20s",
    "--snapshot-interval",
    "100",
  );
  await s("swarm", "update", "--pull-backoff", "on", "--site-connections", "auto");
  await startWorkerOnDisk(hosts);
  await join("w1", "Worker");
  shell(
    `cd "$1"; gcc -Os -static -nostdlib -fno-builtin -fno-stack-protector -fno-asynchronous-unwind-tables -s -Wl,--build-id=none -o program "$2"; chmod 755 program
    echo fixture image >page; for engine in engine engine-w1; do tar -c program page | docker -H "unix://$1/$engine.sock" import -c 'CMD ["/program"]' - web:1; done`,
    hosts.directory,
    path.join(out, "program.c"),
  );
  await s("image", "push", "--build-host", engine, "web:1");
  await Promise.all([sites(), copies(), files()]);
  await backups(outside);
  manifest.problems = await problemsOf(hosts);

  // A second manager copies the state. Alone, it can change nothing.
  await hosts.start("m2");
  await join("m2", "Manager", "--availability", "drain");
  await until("the swarm is at rest", 180_000, async () => {
    const before = await read(hosts, "m1");
    await pause(5000);
    manifest.state = await read(hosts, "m1");
    return differences(before, manifest.state).length === 0;
  });
  // So that the last entry that counts is known to be committed by what follows it.
  for (let count = 0; count < 3; count++)
    await hosts.call("m1", "POST", "/v1.47/configs/create", { Name: `end-${count}`, Data: base64("end") });
  await hosts.stop("m2", "SIGKILL");
  pack(hosts.directory, ["m2"], "records");
  await hosts.start("m2");
  await until("m2 is a worker", 120_000, () => s("node", "demote", "m2"), 1000);
  await until("m2 is removed", 120_000, () => s("node", "rm", "--force", "m2"), 1000);
  await hosts.stop("m2", "SIGKILL");
  await pause(3000);

  fs.writeFileSync(
    path.join(out, "shop.json"),
    `${JSON.stringify({ recoveryKey: fs.readFileSync(path.join(hosts.directory, "recovery.key"), "utf8").trim(), ...manifest })}\n`,
  );
  await Promise.all(["m1", "w1", "login"].map((name) => hosts.stop(name, "SIGKILL")));
  await Promise.all(["engine", "engine-w1"].map((name) => hosts.stop(name)));
  // The engines keep their containers, but not the state of containerd. The copies leave out the free blocks.
  shell(
    `cd "$1"; clean() { rm -rf "$2/engine/containerd" "$2/engine/buildkit"; mount -o remount,ro "$2"; e2image -raf "$1" clean; mv clean "$1"; }
    clean disk /srv; clean disk-w1 srv-w1`,
    hosts.directory,
  );
  pack(hosts.directory, ["m1", "w1", "disk", "disk-w1"], "shop");
  await outside.stop();
  shell('rm -rf "$1"/*/*/locks', outside.directory);
  pack(outside.directory, ["shop"], "target");
} catch (error) {
  console.error(error, ...["m1", "w1"].map((name) => `\n${name}: ${hosts.tail(name, 10)}`));
  process.exit(1);
}
console.log("made");
process.exit(0);
