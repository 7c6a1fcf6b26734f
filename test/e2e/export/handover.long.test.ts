// A shop leaves its swarm (h1 and h2) under load, with the commands of the guide. It then runs under Docker Compose on h3,
// with the steps of its own README, and on a second swarm (h4).

import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { blocksOf, exampleOf, missingLines } from "../../support/manual.ts";
import { needs, programPath } from "../../support/programs.ts";
import { Project } from "../support/builds.ts";
import { skepProgram } from "../support/daemon.ts";
import { postgresWithClients } from "../support/dump-images.ts";
import { asRoot, busybox, eventually, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { join as joinSwarm } from "../support/swarm.ts";

const timeout = 1_000_000;
const [exportStep, deployStep] = exampleOf("projects").steps;
const greeting = `a "b" \\ $c 'd' #é $!\nsecond line\\`;

/** The database and the uploads are on different nodes. Each order is an upload, and then a row. */
const shopFiles = {
  "compose.yaml": `name: shop
services:
  db:
    image: postgres:17
    environment: { POSTGRES_DB: shop }
    secrets: [password]
    volumes: [data:/var/lib/postgresql/data, ./init.sql:/docker-entrypoint-initdb.d/init.sql:ro]
    healthcheck: { test: pg_isready -h 127.0.0.1, interval: 2s, start_period: 2m }
    stop_signal: SIGINT
    deploy: { placement: { constraints: [node.hostname==h2] } }
  web:
    build: .
    init: true
    environment: { GREETING: "\${GREETING}", BRACES: "{{ x }}", PGHOST: db, PGUSER: postgres, PGDATABASE: shop }
    secrets: [{ source: password, uid: "1234", mode: "0400" }]
    configs: [motd]
    volumes: [uploads:/uploads, /sessions, ./notes:/notes, ./www:/www:ro, ./app.conf:/app.conf:ro, media:/media:ro]
    depends_on: { db: { condition: service_healthy } }
    pre_start: [{ command: [psql, -c, "create table if not exists orders (id int)"] }]
    deploy:
      labels: { skep.http: "http://shop.example.com:8080" }
      placement: { constraints: [node.hostname==h1] }
  purge:
    image: postgres:17
    command: [psql, -h, db, -U, postgres, shop, -c, delete from orders]
    deploy: { mode: replicated-job, labels: { skep.cron: "0 0 29 2 *" } }
secrets: { password: { file: password } }
configs: { motd: { content: welcome } }
volumes: { data: , uploads: , media: { external: true, name: blog_media } }
`,
  Dockerfile: `FROM postgres:17
USER 0
RUN mkdir -p /uploads /sessions && chown 1234:1234 /uploads /sessions
COPY serve /serve
USER 1234:1234
CMD ["sh", "/serve"]
`,
  serve: `httpd -p 8080 -h /www
until [ -e /dev/shm/load ]; do sleep 0.2; done
for id in $(seq 1 100000); do echo $id > /uploads/$id.jpg; psql -qc "insert into orders values ($id)" || exit; sleep 0.05; done
`,
  "init.sql": `\\! echo "host all all all trust" >> /var/lib/postgresql/data/pg_hba.conf\n`,
  password: "shop-secret",
  "app.conf": "setting\n",
  "www/index.html": "front page\n",
  [`www/${"ü".repeat(120)}`]: "long name\n",
  "notes/first": "note\n",
};

const blogFile = `services:
  app:
    image: busybox
    command: [sh, -c, "echo blog-marker > /m/post; sleep 1d"]
    environment: [TOKEN=blog-marker]
    volumes: [media:/m]
    deploy: { placement: { constraints: [node.hostname==h1] } }
volumes: { media: }
`.replace("busybox", asRoot(busybox).name);

const oddFiles = `cd /uploads; mkdir -m 750 odd; cd odd; echo x > 'a b'; chmod 604 'a b'; ln 'a b' hard; ln -s /etc/passwd soft
truncate -s 1G sparse; echo long > ${"é".repeat(120)}`;
const state = `cd /uploads; stat -c '%N %u:%g %a %h' . odd odd/* /sessions/one /notes/first /run/secrets/password
du -k odd/sparse; cat /run/secrets/password /motd /app.conf /sessions/one /notes/first /www/ü*; wget -qO- 127.0.0.1:8080; id -u; printf %s "$GREETING $BRACES"`;
const counts = `psql -Atc 'select count(*), count(distinct id), max(id) from orders'; ls /uploads/*.jpg | wc -l`;

onRealHosts(
  ...needs(["docker-buildx", "docker-compose-2", "postgres", "rsync"], "an exported project", { timeout }),
  () => {
    let hosts: Hosts;
    let h1: Host;
    let h2: Host;
    let h4: Host;
    let shop: Project;
    let before: string;
    let ordersBefore: number;
    const until = (what: string, look: () => Promise<unknown>) =>
      eventually(look, { what, withinMs: 120_000, everyMs: 500 });
    const inWeb = async (host: Host, script: string) =>
      (await host.skep(["service", "exec", "shop_web", "sh", "-ec", script])).stdout;
    const archive = () => join(shop.directory, "shop.tar");

    /** Every row has its upload. The pause may have come between an upload and its row. */
    function expectOneInstant(text: string): void {
      const [rows = 0, distinct, last, uploads = 0] = text.trim().split(/[|\n]/).map(Number);
      expect([distinct, last]).toEqual([rows, rows]);
      expect(rows).toBeGreaterThanOrEqual(ordersBefore);
      expect([0, 1]).toContain(uploads - rows);
    }

    async function follow(project: Project, step: typeof exportStep, ...flags: string[]): Promise<string> {
      const { stdout, stderr } = await project.skep([...(step?.command.split(" ").slice(1) ?? []), ...flags]);
      if (process.env["SKEP_TRANSCRIPT"]) process.stdout.write(stderr + stdout);
      expect(missingLines(step?.shown ?? [], stderr + stdout), stderr + stdout).toEqual([]);
      return stderr;
    }

    beforeAll(async () => {
      hosts = await startHosts(4, { images: [postgresWithClients, asRoot(busybox)] });
      h1 = hosts.host(1);
      h2 = hosts.host(2);
      h4 = hosts.host(4);
      await Promise.all([h1, h2, h4].map((host) => host.startDaemon()));
      for (const host of [h1, h4])
        await host.skep(["swarm", "init", "--advertise-addr", host.address, "--dispatcher-heartbeat", "30s"]);
      await joinSwarm(h2, h1, "worker");
      // Otherwise every host would see the checkout.
      await h2.exec(["sh", "-c", 'mkdir -p "$0" && mount -t tmpfs tmpfs "$0"', join(h1.directory, "project")]);
      shop = new Project(h1, "project/shop").write({ ...shopFiles, "blog.yaml": blogFile });
      await shop.skep("stack deploy -c blog.yaml --resolve-image never blog".split(" "));
      await shop.with({ GREETING: greeting }).skep("compose up --wait".split(" "));
      await inWeb(h1, oddFiles);
    }, timeout);

    afterAll(() => hosts?.end());

    test("is written under load, privately, and without the other project or a key of the swarm", async () => {
      await inWeb(h1, "touch /dev/shm/load");
      const orders = async () => Number.parseInt(await inWeb(h1, counts), 10);
      await until("there are orders", async () => (await orders()) > 20);
      ordersBefore = await orders();
      // The node has not yet reported this first write to the anonymous volume.
      before = await inWeb(h1, `echo session > /sessions/one; ${state}`);
      expect(before).toContain(`${greeting} {{ x }}`);
      expect(await follow(shop, exportStep)).toContain("blog_media is not in the archive, because it is shared");
      const after = await orders();
      await until("the orders go on", async () => (await orders()) > after);
      await shop.skep("stack stop shop".split(" "));
      const look = `stat -c %a shop.tar; tar -xOf shop.tar --exclude images | grep -acE 'blog-marker|SWMTKN|PRIVATE KEY'
        tar -tf shop.tar | grep -c ^shop/secrets/shop_password$`;
      expect((await shop.exec(["sh", "-c", look])).stdout).toBe("600\n0\n1\n");
      const withoutSecrets = `${skepProgram.join(" ")} stack export -q shop | grep -ac shop-secret; true`;
      expect((await shop.exec(["sh", "-c", withoutSecrets])).stdout).toBe("0\n");
      for (const host of hosts.all.slice(0, 2))
        expect(JSON.stringify((await host.engine.http.ok("GET", "/volumes")).json)).not.toContain("skep-staging");
    });

    test("runs under Docker Compose with the steps of its README", async () => {
      const host = hosts.host(3);
      const plugins = join(host.directory, "config/cli-plugins");
      mkdirSync(plugins, { recursive: true });
      symlinkSync(programPath("docker-compose-2"), join(plugins, "docker-compose"));
      const env = { DOCKER_HOST: `unix://${host.engine.socketPath}`, DOCKER_CONFIG: join(plugins, "..") };
      const client = new Project(host, "client", env).write({ empty: "" });
      symlinkSync(archive(), join(client.directory, "shop.tar"));
      const sh = async (script: string) => (await client.exec(["sh", "-ec", script])).stdout;
      const readme = await sh("tar -xOf shop.tar shop/README.md");
      if (process.env["SKEP_TRANSCRIPT"])
        process.stdout.write(await sh("tar -xOf shop.tar shop/README.md shop/compose.yaml shop/stack.yaml"));
      expect(readme).toContain("- blog_media is not in the archive");
      await sh(`docker volume create blog_media\n${blocksOf(readme, "sh")[0]}`);
      const inContainer = async (script: string) =>
        (await client.exec(["env", "-C", "shop", "docker", "compose", "exec", "-T", "web", "sh", "-ec", script]))
          .stdout;
      await until("the shop answers", () => inContainer(state));
      expect(await inContainer(state)).toBe(before);
      expectOneInstant(await inContainer(counts));
      const [address] = /http:\/\/127\S+/.exec(readme) ?? [];
      expect(await sh(`curl -sS ${address}`)).toBe("front page\n");
      expect(await sh("cd shop; docker compose down >&2; ./restore.sh 2>&1 || true")).toMatch(
        /exists already|has files/,
      );
    });

    test("is refused by a second swarm if it is truncated, and otherwise runs there", async () => {
      const host = hosts.host(4);
      const client = new Project(host, "client").write({ "blog.yaml": blogFile.replace("==h1", "==h4") });
      await client.skep("stack deploy -c blog.yaml --resolve-image never blog".split(" "));
      await client.exec(["sh", "-c", `head -c -4096 ${archive()} > cut.tar; ln -s ${archive()} shop.tar`]);
      const refused = await client.skep("stack deploy --archive cut.tar".split(" "), { mayFail: true });
      expect(refused.stderr).toContain("cut.tar is truncated or damaged");
      expect((await host.skep(["volume", "ls", "-q"])).stdout).toBe("blog_media\n");
      await follow(client, deployStep, "--resolve-image", "never");
      expect(await inWeb(host, state)).toBe(before);
      expectOneInstant(await inWeb(host, counts));
      expect((await host.exec(["curl", "-sS", "-H", "Host: shop.example.com", "http://127.0.0.1"])).stdout).toBe(
        "front page\n",
      );
      const again = await new Project(host, "client/shop").skep("stack plan --resolve-image never".split(" "));
      expect(again.stdout).toContain("Nothing would change.");
    });
  },
);
