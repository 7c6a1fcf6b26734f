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

const shopFile = (release: number, migration: string, snapshots: string) => `name: shop
services:
  db:
    image: postgres:17
    environment: { POSTGRES_DB: shop }
    secrets: [password]
    volumes: [data:/var/lib/postgresql/data]
    configs: [{ source: init, target: /docker-entrypoint-initdb.d/init.sql }]
    healthcheck: { test: pg_isready -h 127.0.0.1, interval: 1s, start_period: 2m }
    stop_signal: SIGINT
    deploy: { labels: { skep.snapshots: "${snapshots}" } }
  web:
    image: postgres:17
    init: true
    command: [sh, -c, "while :; do psql -qAt -h db -U postgres shop -c \\"insert into orders (price, release) values (7, ${release}) returning 'order ' || id\\"; sleep 0.02; done"]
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

/** `web` has no data, and writes to that of `db` when it starts. Version 1 does so only if there is no note. */
const stockFile = (version: number) => `services:
  db:
    image: app:1
    init: true
    user: "0"
    command: [sh, -c, "while :; do n=$$(nc -l -p 7000 < /dev/null); [ $$n = 1 -a -s /data/note ] || echo $$n > /data/note; done"]
    volumes: [data:/data]
  web:
    image: app:${version}
    init: true
    environment: { VERSION: "${version}" }
    command: [sh, -c, "until echo $$VERSION | nc db 7000; do sleep 1; done; sleep 1d"]
volumes: { data: }
`;

onRealHosts(...needs(["btrfs", "restic", "rclone", "postgres", "rsync"], "a restore point", { timeout }), () => {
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

  /** The orders whose answers a client has logged before the container of the migration started. */
  async function ordersBeforeMigration(): Promise<readonly string[]> {
    const starts = await Promise.all(
      swarm.hosts.all.slice(0, 2).map(async (host) => {
        const docker = async (...words: string[]) => (await host.docker(words, { to: "engine" })).stdout.trim();
        const id = await docker("ps", "-aql", "-f", "label=com.docker.swarm.service.name=shop_web-pre-start-1");
        return id ? Date.parse(await docker("inspect", "-f", "{{.State.StartedAt}}", id)) : 0;
      }),
    );
    const { stdout } = await swarm.skep("service logs --raw --timestamps shop_web");
    const answers = [...stdout.matchAll(/^(\S+) order (\d+)$/gm)];
    return answers.flatMap(([, time = "", id = ""]) => (Date.parse(time) < Math.max(...starts) ? id : []));
  }

  test.each(["off", "local"])(
    "with skep.snapshots=%s, every order from before a migration returns, and the undo brings back the later ones",
    async (snapshots) => {
      await project.write({ "compose.yaml": shopFile(1, "select 1", snapshots) });
      await project.run("skep compose up --wait");
      if (snapshots === "off") await swarm.until("it has a backup", () => swarm.skep("backup run shop"));
      await swarm.until("there are orders", async () => (await count("true")) > 30);
      await project.write({ "compose.yaml": shopFile(2, "update orders set price = 0", snapshots) });
      const before = await count("true");
      expect(shapesOf(await project.run(deployStep?.command ?? "false"))).toEqual(
        expect.arrayContaining(deployStep?.lines ?? []),
      );
      const ruined = await count("price = 0");
      const acknowledged = await ordersBeforeMigration();
      expect(acknowledged.length).toBeGreaterThan(before);
      const later = await count("release = 2");
      expect(ruined).toBeGreaterThanOrEqual(before);
      expect(later).toBeGreaterThan(0);

      const output = await project.run(rollbackStep?.command ?? "false");
      expect(shapesOf(output)).toEqual(expect.arrayContaining(rollbackStep?.lines ?? []));
      const kept = await count(`id in (${acknowledged.join()}) and price = 7`);
      expect([kept, await count("price = 0 or release = 2")]).toEqual([acknowledged.length, 0]);
      const now = await count("true");
      await swarm.until("release 1 takes orders", async () => (await count("release = 1")) > now);

      await project.run(`${/run: (.*)/.exec(output)?.[1]} --yes`);
      expect(await count("price = 0")).toBe(ruined);
      expect(await count("release = 2")).toBeGreaterThan(later);

      const total = await count("true");
      console.info({ snapshots, before, kept, ruined });
      console.info(await project.run(blocksOf(guide, "sh")[0] ?? "false"), await history("shop"));
      expect(await count(`id <= ${before} and price = 7`)).toBe(before);
      expect(await count("true")).toBeGreaterThan(total);
      expect((await swarm.skep("volume ls -q")).stdout).not.toContain("old_data");
      await project.run("skep compose down -v && skep stack rm shop");
    },
  );

  test("survives kill -9 of both daemons during its upload, and of the leader during the rollback", async () => {
    const { deploy, inApp, read } = await notes("killed");
    await inApp("head -c 60000000 /dev/urandom > /data/large");
    await deploy("echo bad > /data/note", "--detach");
    await swarm.until("the point is taken", async () => (await history("killed")).includes("uploading"));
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

  test("is taken and restored by a deployer, also with the Docker CLI", async () => {
    const { inApp, read } = await notes("own");
    const carol = await createCredential(swarm.manager, "carol", ["--role", "deployer", "--stack", "own"]);
    const file = join(project.directory, "notes.yaml");
    await project.write({ "notes.yaml": notesFile("data", "echo bad > /data/note") });
    const slow = { timeoutMs: timeout };
    await carol.skep(["stack", "deploy", "-c", file, "--resolve-image", "never", "own"], slow);
    await carol.skep(["stack", "rollback", "--data", "--yes", "own"], slow);
    expect(await read()).toBe("good\n");
    expect((await carol.skep(["backup", "snapshots", "own"], slow)).stdout).toMatch(/ 1 +own_data/);
    await inApp("echo better > /data/note");
    await project.write({ "notes.yaml": notesFile("data", "echo worse > /data/note").replace(/init: true, /, "") });
    await carol.docker(["stack", "deploy", "-d", "-c", file, "--resolve-image", "never", "own"], slow);
    await swarm.until("the migration has run", async () => (await read()) === "worse\n");
    await carol.skep(["stack", "rollback", "--data", "--yes", "own"], slow);
    expect(await read()).toBe("better\n");
  });

  test("precedes the new images of a stack that only the Docker CLI has deployed, and of a one-off command", async () => {
    for (const host of swarm.hosts.all.slice(0, 2))
      for (const tag of ["app:1", "app:2", "app:3"]) await host.docker(["tag", busybox.name, tag], { to: "engine" });
    const docker = (line: string) => swarm.manager.docker(line.split(" "), { to: "skep", timeoutMs: timeout });
    const read = async () => (await swarm.skep("service exec stock_db cat /data/note")).stdout;
    const deploy = async (version: number) => {
      await project.write({ "stock.yaml": stockFile(version) });
      await docker(`stack deploy -d -c ${project.directory}/stock.yaml --resolve-image never stock`);
    };
    const untilNote = (note: string) => swarm.until(`the note is ${note}`, async () => (await read()) === `${note}\n`);
    await deploy(1);
    await untilNote("1");
    await swarm.skep("service exec stock_db sh -c", "echo good > /data/note");
    const changes = [
      () => deploy(2),
      () => docker("service update -d --no-resolve-image --image app:3 --env-add VERSION=2 stock_web"),
      async () => {
        await project.write({ "stock.yaml": stockFile(2) });
        await project.run("skep compose -p stock -f stock.yaml run --rm --no-deps web sh -c 'echo 2 | nc db 7000'");
      },
    ];
    for (const change of changes) {
      await change();
      await untilNote("2");
      // The old release starts again, and leaves a good note alone.
      await swarm.skep("stack rollback --data --yes stock");
      expect(await read()).toBe("good\n");
    }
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
