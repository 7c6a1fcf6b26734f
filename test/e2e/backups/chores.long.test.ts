// Types the guides' recipes for routine work as they are printed. They follow one shop through its first year, in order.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { blocksOf, exampleOf, missingLines } from "../../support/manual.ts";
import { needs } from "../../support/programs.ts";
import { BackupSwarm } from "../support/backup-swarm.ts";
import type { Target } from "../support/bucket.ts";
import { Checkout } from "../support/checkout.ts";
import { createCredential } from "../support/credentials.ts";
import { skepProgram } from "../support/daemon.ts";
import { officialPostgres } from "../support/official-postgres.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { type Laptop, startSsh } from "../support/sshd.ts";

const timeout = 600_000;
const initScript = "    configs: [{ source: seed, target: /docker-entrypoint-initdb.d/seed.sql }]\n";
const shop = `name: shop
services:
  db:
    image: postgres:17
    pull_policy: never
    environment: { POSTGRES_DB: shop, POSTGRES_PASSWORD_FILE: /run/secrets/password }
    secrets: [password]
    volumes: [data:/var/lib/postgresql/data]
${initScript}  web:
    image: postgres:17
    pull_policy: never
    command: httpd -f -p 8080 -h /www
    stop_signal: SIGKILL
    user: "999:999"
    secrets: [password]
    volumes: [uploads:/uploads]
    deploy: { labels: { skep.http: "http://shop.test:8080" } }
secrets: { password: { file: password.txt } }
configs: { seed: { content: "create table orders (id serial primary key); insert into orders default values" } }
volumes: { data: , uploads: , data18: , spoilt: }
`;

let swarm: BackupSwarm;
let laptop: Laptop;
let target: Target;
let project: Checkout;

const recipe = (section: string) => blocksOf(exampleOf(section).text, "sh");
const sql = async (statement: string, database = "shop") =>
  (await project.run(`skep compose exec -T db psql -qAt -U postgres ${database} -c "${statement}"`)).trim();
const curl = (address: string) =>
  `curl -s --noproxy '*' -m 20 -w '%{http_code}\\n' -H 'Host: shop.test' http://${address}/cgi-bin/orders`;
const visit = async (address = swarm.manager.address) => (await laptop.exec(["sh", "-c", curl(address)])).stdout;
const untilServed = (orders: number) =>
  swarm.until("the site counts the orders", async () => (await visit()) === `${orders}\n200\n`);

/** Types the commands of a section's transcripts, and finds the lines that they show. */
async function type(section: string): Promise<string> {
  let output = "";
  for (const { command, shown } of exampleOf(section).steps) {
    output = await project.run(command);
    expect(missingLines(shown, output), `$ ${command}\n${output}`).toEqual([]);
  }
  return output;
}

/** Sends about four requests a second during `work`, and returns its output and their statuses. */
async function underTraffic(name: string, work: () => Promise<string>) {
  const log = join(laptop.directory, `${name}.log`);
  const loop = `while :; do ${curl(swarm.manager.address)} -o /dev/null; sleep 0.25; done`;
  const client = await laptop.start(["sh", "-c", loop], log);
  try {
    const output = await work();
    return { output, statuses: readFileSync(log, "utf8").match(/^\d+(?=\n)/gm) ?? [] };
  } finally {
    await client.end("SIGKILL");
  }
}

const programs = ["restic", "rclone", "postgres", "rsync", "haproxy", "curl", "ssh", "sshd"] as const;

onRealHosts(...needs(programs, "the recipe", { timeout }), () => {
  beforeAll(async () => {
    swarm = await BackupSwarm.start([officialPostgres("17"), officialPostgres("18")], async (hosts) => {
      laptop = await startSsh(hosts);
    });
    target = await swarm.server.startRest();
    await swarm.init(target);
    project = new Checkout(swarm.manager, join(swarm.manager.directory, "shop"));
    await project.write({ "compose.yaml": shop, "password.txt": "first" });
    await project.run("skep compose up -d");
    await untilServed(1);
    await sql("insert into orders select generate_series(2, 101)");
  }, timeout);

  afterAll(() => swarm?.hosts.end());

  test("for one file downloads less than 20 MB of a volume of 1 GB, and leaves the service alone", async () => {
    await swarm.inVolume(
      "shop_uploads",
      `mkdir invoices; head -c 1000000 /dev/urandom > invoices/1042.pdf
       for d in $(seq 20); do mkdir $d; head -c 50M /dev/urandom | split -b 256K - $d/; done; chown -R 999:999 .`,
    );
    await swarm.skep("backup run -q shop_uploads");
    const digest = await swarm.inVolume("shop_uploads", "md5sum < invoices/1042.pdf; rm -r invoices/* [0-9]*");
    const containers = await swarm.worker.containers();
    const sent = async () => {
      const { stdout } = await swarm.server.exec(["sh", "-c", "grep eth0: /proc/net/dev | cut -d: -f2"]);
      return Number(stdout.trim().split(/ +/)[8]);
    };
    const before = await sent();
    await type("restore#restore-one-file");
    const bytes = (await sent()) - before;
    console.info(`the target sent ${bytes} bytes for the listing and the restore`);
    expect(bytes).toBeGreaterThan(1_000_000);
    expect(bytes).toBeLessThan(20_000_000);
    expect(await swarm.inVolume("shop_uploads", "stat -c %u:%g invoices/1042.pdf")).toBe("999:999\n");
    expect(await swarm.inVolume("shop_uploads", "md5sum < invoices/1042.pdf")).toBe(digest);
    expect(await project.run("skep backup files -q shop_uploads 7 -o . && ls 7 | wc -l")).toBe("7\n200\n");
    expect(await swarm.worker.containers()).toEqual(containers);
  });

  test("for one table brings its rows back, and leaves the other tables", async () => {
    await swarm.skep("backup run -q shop_data");
    await sql("delete from orders; create table later as select 1 n");
    for (const block of recipe("restore#restore-one-table")) await project.run(block);
    expect(await sql("select count(*) from orders union all select n from later")).toBe("101\n1");
    expect(await project.run("skep service ls; skep volume ls")).not.toContain("drill");
  });

  test("for a password works, whereas a rotation alone is warned of", async () => {
    // On a quiet site, the first requests fail only after the tasks have converged.
    const rotation = project.run("printf other | skep secret rotate shop_password - 2>&1");
    const states = async () => await project.run("skep service inspect -f '{{json .UpdateStatus}}' shop_db shop_web");
    await swarm.until("both services have converged", async () => (await states()).match(/"completed"/g)?.length === 2);
    const { output: warned } = await underTraffic("wrong", () => rotation);
    expect(warned).toContain("WARNING: http://shop.test does not work: ");
    expect(warned).not.toContain("is served by");
    await project.run("skep secret rollback shop_password");
    await untilServed(101);

    const [block = ""] = recipe("secrets#change-a-database-password");
    const { output, statuses } = await underTraffic("right", () => project.run(block));
    console.info(`${output}\n${statuses.filter((each) => each !== "200").length} of ${statuses.length} failed`);
    expect(output).toContain("http://shop.test is served by shop_web");
    expect(output).not.toContain("WARNING");
    expect(statuses.slice(-10)).toEqual(Array(10).fill("200"));
    const login = "skep compose exec -T -e PGPASSWORD=first web psql -h db -U postgres -c 'select 1'";
    expect((await project.attempt(login)).text).toContain("password authentication failed");
    expect(await project.run("skep compose up --wait")).not.toContain("Updating");
  });

  test("for an upgrade keeps every database and role, which a plain load does not", async () => {
    await sql("create role clerk login password 'x'");
    await sql("create database blog owner clerk");
    await sql("create table posts as select 7 n", "blog");
    const [dump = "", load = ""] = recipe("dumps#upgrade-postgresql-to-a-new-major-version");
    const upgraded = (volume: string) =>
      shop
        .replace("postgres:17", "postgres:18")
        .replace("data:/var/lib/postgresql/data", `${volume}:/var/lib/postgresql`);
    await project.run(dump);

    await project.write({ "compose.yaml": upgraded("spoilt") });
    const plain = await project.attempt(load.replace(/^until .*\n/m, ""));
    expect(plain.text).toMatch(/database "shop" already exists|shutting down|starting up|No such file/);

    const empty = upgraded("data18").replace(initScript, "").replace("POSTGRES_DB: shop", "POSTGRES_DB: postgres");
    await project.write({ "compose.yaml": empty });
    await project.run(load);
    await project.write({ "compose.yaml": upgraded("data18") });
    await project.run("skep compose up -d");
    await untilServed(101);
    const owner = "select datdba::regrole from pg_database where datname = 'blog'";
    expect([await sql("select n from posts", "blog"), await sql(owner)]).toEqual(["7", "clerk"]);
  });

  test("for a specific node and a time zone apply", async () => {
    const [pinned = "", zoned = ""] = [
      "scaling#run-a-service-on-a-specific-node",
      "services#set-the-time-zone-of-a-container",
    ]
      .map((section) => blocksOf(exampleOf(section).text, "yaml")[0] ?? "")
      .map((file) => file.replace(/image: .*/, "image: postgres:17\n    command: sleep 999\n    stop_signal: KILL"));
    await swarm.skep("node update --availability active h1");
    await project.write({ "pinned.yaml": pinned, "zoned.yaml": zoned });
    const compose = "skep compose -p other -f pinned.yaml -f zoned.yaml";
    await project.run(`${compose} up -d --pull never`);
    const shown = await project.run(`${compose} ps search --format {{.Node}}; ${compose} exec -T web date +%Z`);
    expect(shown).toMatch(/^h2\nCES?T\n$/);
    await project.run(`${compose} down`);
  });

  test("for a teammate who leaves names commands that work", async () => {
    await swarm.skep("swarm update --autolock=true");
    const ben = await createCredential(swarm.manager, "ben", ["--role", "admin"]);
    await ben.skep(["access", "create", "--role", "deployer", "--env", "ci"]);
    const keys = () =>
      project.run("skep swarm join-token -q worker; skep swarm join-token -q manager; skep swarm unlock-key -q");
    const before = (await keys()).trim().split("\n");
    const output = await type("access#when-a-teammate-leaves");
    console.info(output);
    await project.write({ "new.env": readFileSync(target.envFile, "utf8") });
    const next = { ...target, url: `${target.url}2` };
    for (const [command] of output.matchAll(/(?<= {3})skep .*/g))
      await project.run(command.replace("NEW-TARGET", next.url).replace(/FILE$/, "password.txt"));
    const after = await keys();
    expect(before.filter((key) => after.includes(key))).toEqual([]);
    expect(await project.run("skep access ls -q")).toBe("");
    await swarm.skep("backup run -q @state");
    const opens = async (at: Target) => (await swarm.server.restic(at, "state", swarm.recoveryKey, ["snapshots"])).code;
    expect([await opens(target), await opens(next), existsSync(join(project.directory, "new.key"))]).toEqual([
      0,
      12,
      true,
    ]);
  });

  test("for a new server moves the shop, a credential and the saved host", async () => {
    const { manager: h1, worker: h2 } = swarm;
    await swarm.skep("node update --availability active h1");
    await swarm.skep("volume move shop_uploads h1");
    const ana = await createCredential(h1, "ana", ["--role", "viewer"]);
    const env = { SKEP_ACCESS: ana.variable, DOCKER_CONFIG: ana.dockerConfig };
    const onLaptop = async (script: string, more = {}) => {
      const start = `skep() { ${skepProgram.join(" ")} "$@"; }; cd; exec 2>&1`;
      const lines = script.replaceAll("10.0.0.2", h2.address);
      return laptop.exec(["sh", "-ec", `${start}\n${lines}`], { env: more, mayFail: true, timeoutMs: timeout });
    };
    const [variable = "", context = "", saved = ""] = recipe("replace-server#credentials-and-the-saved-host");
    await onLaptop("mkdir -p .config/skep; echo ssh://root@h1 > .config/skep/host");
    for (const { prompt, command, shown } of exampleOf("replace-server").steps) {
      const { code, stdout } = await onLaptop(command, prompt === "$" ? {} : { SKEP_HOST: `ssh://root@${prompt}` });
      expect({ code, missing: missingLines(shown, stdout) }, `${command}\n${stdout}`).toEqual({ code: 0, missing: [] });
      if (!command.includes("promote")) continue;
      await swarm.until("h2 is a manager", async () => (await onLaptop("skep node ls")).stdout.includes("Reachable"));
      await onLaptop(saved);
    }
    await h1.cutPower();
    expect(await visit(h2.address)).toBe("101\n200\n");
    const nodes = "node ls --format {{.Hostname}}";
    expect((await onLaptop(`skep ${nodes}`)).stdout).toBe("Using ssh://root@h2\nh2\n");
    expect((await onLaptop(`skep ${nodes}`, env)).stdout).toContain("set SKEP_ACCESS_HOST=tcp://ADDRESS");
    expect((await onLaptop(`${variable}skep ${nodes}; skep --context ana ${nodes}`, env)).stdout).toBe("h2\nh2\n");
    expect((await onLaptop(`${context}docker --context ana ${nodes}`, env)).stdout).toMatch(/\nh2\n$/);
  });
});
