// PostgreSQL takes orders, a migration ruins them, and a rollback brings them back. The commands are those of the guide.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { blocksOf } from "../../support/manual.ts";
import { needs } from "../../support/programs.ts";
import { BackupSwarm, mountVolumeDisk } from "../support/backup-swarm.ts";
import { Checkout } from "../support/checkout.ts";
import { createCredential } from "../support/credentials.ts";
import { postgresWithClients } from "../support/dump-images.ts";
import { busybox } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";

const timeout = 400_000;
const guide = readFileSync("docs/guides/restore-points.md", "utf8");
const [deployStep, rollbackStep] = [...guide.matchAll(/\$ (.*)\n([^`]+)```/g)].map(([, command = "", shown = ""]) => ({
  command,
  lines: shapesOf(shown).filter((line) => line !== "…"),
}));

/** The lines without their times. */
function shapesOf(text: string): string[] {
  const masked = text.replace(/\(.* ago\)|20[\d-]+T[\d:]+Z/g, "#");
  return masked.split("\n").flatMap((line) => line.trim() || []);
}

const shopFile = (release: number, migration: string) => `name: shop
services:
  db:
    image: postgres:17
    environment: { POSTGRES_DB: shop }
    secrets: [password]
    volumes: [data:/var/lib/postgresql/data]
    configs: [{ source: init, target: /docker-entrypoint-initdb.d/init.sql }]
    healthcheck: { test: pg_isready -h 127.0.0.1, interval: 1s, start_period: 2m }
    stop_signal: SIGINT
  web:
    image: postgres:17
    init: true
    command: [sh, -c, "while :; do psql -qAt -h db -U postgres shop -c 'insert into orders (price, release) values (7, ${release}) returning id'; sleep 0.1; done"]
    depends_on: { db: { condition: service_healthy } }
    pre_start: [{ command: [psql, -h, db, -U, postgres, shop, -c, "${migration}"] }]
secrets: { password: { file: password } }
configs:
  init:
    content: |
      create table orders (id serial, price int, release int);
      \\! echo "host all all all trust" >> /var/lib/postgresql/data/pg_hba.conf
volumes: { data: }
`;

const notesFile = (source: string, migration: string) => `services:
  app: { image: ${busybox.name}, command: sleep 1d, init: true, user: "0", volumes: ["${source}:/data"] }
  migrate:
    image: ${busybox.name}
    user: "0"
    command: [sh, -c, "${migration}"]
    volumes: ["${source}:/data"]
    deploy: { mode: replicated-job }
volumes: { data: }
`;

onRealHosts(...needs(["restic", "rclone", "postgres", "rsync"], "a restore point", { timeout }), () => {
  let swarm: BackupSwarm;
  let project: Checkout;
  const sql = async (query: string) =>
    (await swarm.skep("service exec shop_db psql -qAt -U postgres shop -c", query)).stdout.trim();
  const count = async (where: string) => Number(await sql(`select count(*) from orders where ${where}`));
  const history = async (stack: string) => (await swarm.skep(`stack history ${stack}`)).stdout;

  async function notes(stack: string, source = "data") {
    const deploy = async (migration: string, flags = "") => {
      await project.write({ "notes.yaml": notesFile(source, migration) });
      return project.run(`skep stack deploy -c notes.yaml --resolve-image never ${flags} ${stack}`);
    };
    const inApp = async (script: string) => (await swarm.skep(`service exec ${stack}_app sh -c`, script)).stdout;
    await deploy("true");
    await inApp("echo old > /data/note");
    await swarm.skep(`backup run ${stack}`);
    await inApp("echo good > /data/note");
    return { deploy, inApp, read: () => inApp("cat /data/note") };
  }

  beforeAll(async () => {
    swarm = await BackupSwarm.start([postgresWithClients, busybox], (hosts) => mountVolumeDisk(hosts.host(2), 3_000));
    for (const host of swarm.hosts.all) await host.exec(["mount", "-t", "tmpfs", "tmpfs", "/srv"]);
    await swarm.init(await swarm.server.startRest());
    project = await new Checkout(swarm.manager, "/srv/shop").write({ password: "example" });
  }, timeout);

  afterAll(() => swarm?.hosts.end());

  test("brings back every order from before a migration, and the undo brings back the later ones", async () => {
    await project.write({ "compose.yaml": shopFile(1, "select 1") });
    await project.run("skep compose up --wait");
    await swarm.until("it has a backup", () => swarm.skep("backup run shop"));
    await swarm.until("there are orders", async () => (await count("true")) > 30);
    await project.write({ "compose.yaml": shopFile(2, "update orders set price = 0") });
    const before = await count("true");
    expect(shapesOf(await project.run(deployStep?.command ?? "false"))).toEqual(
      expect.arrayContaining(deployStep?.lines ?? []),
    );
    const ruined = await count("price = 0");
    const later = await count("release = 2");
    expect(ruined).toBeGreaterThanOrEqual(before);
    expect(later).toBeGreaterThan(0);

    const output = await project.run(rollbackStep?.command ?? "false");
    expect(shapesOf(output)).toEqual(expect.arrayContaining(rollbackStep?.lines ?? []));
    const kept = await count(`id <= ${before} and price = 7`);
    expect([kept, await count("price = 0 or release = 2")]).toEqual([before, 0]);
    const now = await count("true");
    await swarm.until("release 1 takes orders", async () => (await count("release = 1")) > now);

    await project.run(`${/run: (.*)/.exec(output)?.[1]} --yes`);
    expect(await count("price = 0")).toBe(ruined);
    expect(await count("release = 2")).toBeGreaterThan(later);

    const total = await count("true");
    console.info(await project.run(blocksOf(guide, "sh")[0] ?? "false"), await history("shop"), { before, ruined });
    expect(await count(`id <= ${before} and price = 7`)).toBe(before);
    expect(await count("true")).toBeGreaterThan(total);
    expect((await swarm.skep("volume ls -q")).stdout).not.toContain("old_data");
    await project.run("skep compose down -v");
  });

  test("survives kill -9 of both daemons during its upload, and of the leader during the rollback", async () => {
    const { deploy, inApp, read } = await notes("killed");
    await inApp("head -c 60000000 /dev/urandom > /data/large");
    await deploy("echo bad > /data/note", "--detach");
    await swarm.server.linkDown();
    expect(await history("killed")).toContain("uploading");
    for (const host of [swarm.worker, swarm.manager]) await host.killDaemon();
    for (const host of [swarm.manager, swarm.worker]) await host.startDaemon();
    await swarm.server.linkUp();
    await swarm.until("the migration has run", async () => (await read()) === "bad\n");
    await swarm.skep("stack rollback --data --yes --detach --to 1 killed");
    await swarm.until(
      "the stack stops",
      async () => (await swarm.worker.containers(["com.docker.swarm.service.name=killed_app"])).length === 0,
    );
    await swarm.manager.killDaemon();
    await swarm.manager.startDaemon();
    await swarm.until("the old note is back", async () => (await read()) === "good\n");
    await swarm.skep("stack rollback --data --yes --to 2 killed");
    expect(await read()).toBe("bad\n");
    expect(await swarm.stagingCopies()).toEqual([]);
  });

  test("has a bind mount", async () => {
    const { deploy, read } = await notes("bound", "./notes");
    await deploy("echo bad > /data/note");
    await swarm.skep("stack rollback --data --yes bound");
    expect(await read()).toBe("good\n");
    await swarm.skep("stack rollback --data --yes --to 2 bound");
    expect(await read()).toBe("bad\n");
  });

  test("is taken and restored by a deployer, and not by the Docker CLI", async () => {
    const { read } = await notes("own");
    const carol = await createCredential(swarm.manager, "carol", ["--role", "deployer", "--stack", "own"]);
    const file = join(project.directory, "notes.yaml");
    await project.write({ "notes.yaml": notesFile("data", "echo bad > /data/note") });
    const slow = { timeoutMs: timeout };
    await carol.skep(["stack", "deploy", "-c", file, "--resolve-image", "never", "own"], slow);
    await carol.skep(["stack", "rollback", "--data", "--yes", "own"], slow);
    expect(await read()).toBe("good\n");
    expect((await carol.skep(["backup", "snapshots", "own"], slow)).stdout).toMatch(/ 1 +own_data/);
    const before = await history("own");
    await project.write({ "notes.yaml": notesFile("data", "echo worse > /data/note").replace(/init: true, /, "") });
    await carol.docker(["stack", "deploy", "-d", "-c", file, "--resolve-image", "never", "own"], slow);
    await swarm.until("the migration has run", async () => (await read()) === "worse\n");
    expect((await history("own")).match(/Restore point.*/g)).toEqual(before.match(/Restore point.*/g));
  });

  test("is read in place from a full disk, where a rollback that has no room changes nothing", async () => {
    const { deploy, inApp, read } = await notes("full");
    await inApp("head -c 40000000 /dev/urandom > /data/large");
    const filler = join(swarm.worker.directory, "docker/volumes/filler");
    await swarm.worker.exec([
      "sh",
      "-ec",
      'fallocate -l $(($(df -k --output=avail "${0%/*}" | tail -1) - 30000))K "$0"',
      filler,
    ]);
    expect(await deploy("echo bad > /data/note")).toContain("Took a restore point of full_data");
    expect(await swarm.failure("stack rollback --data --yes full")).toMatch(/free.*Nothing was changed/);
    expect(await read()).toBe("bad\n");
    await swarm.worker.exec(["rm", filler]);
    await swarm.skep("stack rollback --data --yes --to 1 full");
    expect(await read()).toBe("good\n");
  });
});
