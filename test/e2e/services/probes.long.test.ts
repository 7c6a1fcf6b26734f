// Probes of a static program, and `pre_start` with PostgreSQL, on two real hosts.

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import { opensslCertificate } from "../../support/roots.ts";
import { createCredential } from "../support/credentials.ts";
import { postgres } from "../support/databases.ts";
import { type Image, layBusybox, layProgram } from "../support/images.ts";
import { busybox, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { hasLoadedKoffi, staticServer } from "../support/probed.ts";
import { nginxImage } from "../support/stand-ins.ts";
import { serviceContainers, startSwarm } from "../support/swarm.ts";

const timeoutMs = 240_000;
const patient = { timeout: 90_000, interval: 500 };
let hosts: Hosts;
let manager: Host;
let worker: Host;

const skep = async (line: string) => (await manager.skep(line.split(" "), { timeoutMs })).stdout;
const idsOf = async (service: string) => (await serviceContainers(hosts, service)).map(({ id }) => id).sort();
const create =
  "service create -q --no-resolve-image --health-interval 1s --health-timeout 3s --health-start-period 1m --stop-signal KILL";
const onWorker = "--constraint node.role==worker";

const client: Image = {
  name: "client:latest",
  changes: ['CMD ["sleep", "1d"]'],
  recipe: "psql-client-1",
  async fill(root) {
    await layBusybox(root);
    await layProgram(root, join(dirname(programPath("postgres")), "psql"), "bin/psql");
  },
};

const shop = (release: number, sql: string, more = "") => `
services:
  db:
    image: postgres
    volumes: [db:/data]
    labels: { skep.probe: "tcp://:5432" }
    healthcheck: { start_period: 3m }
  web:
    image: client
    stop_signal: KILL
    environment: { RELEASE: "${release}", PGHOST: db, PGUSER: postgres }
    secrets: [sql]
    volumes: [files:/files]
    depends_on: { db: { condition: service_healthy } }
    pre_start:
      - command: sh -c 'until psql -c "select 1"; do sleep 1; done; psql -v ON_ERROR_STOP=1 -f /run/secrets/sql'
      - command: sh -c 'echo $$RELEASE >> /files/log; while [ -e /files/hold ]; do sleep 1; done'
        ${more}
volumes: { db: , files: }
secrets: { sql: { content: "${sql}" } }
`;

onRealHosts(
  ...needs(["curl", "postgres", "rsync", "nginx", "openssl"], "probes and pre_start", { timeout: 400_000 }),
  () => {
    beforeAll(async () => {
      hosts = await startHosts(2, { images: [busybox, staticServer, postgres, client, nginxImage("nginx:latest")] });
      await startSwarm(hosts, { managers: 1 });
      [manager, worker] = [hosts.host(1), hosts.host(2)];
      await skep("swarm update --dispatcher-heartbeat 30s");
    }, 400_000);
    afterAll(() => hosts[Symbol.asyncDispose]());

    test("in the host's network, a task passes only by a socket of its own processes", async () => {
      const start = (name: string, script: string) =>
        manager.skep([
          ...`${create} -d --name ${name} --probe tcp://:8099 --network host --user 1000 ${onWorker} busybox sh -c`.split(
            " ",
          ),
          script,
        ]);
      await start("owner", "httpd -f -p 8099 & wait");
      await expect.poll(() => skep("service ls"), patient).toMatch(/owner .* 1\/1/);
      await start("idle", "sleep 1d");
      await expect.poll(() => skep("service ps --no-trunc idle"), patient).toContain("belongs to another program");
      await skep("service rm owner idle");
    });

    test("a probe with TLS follows nginx with a self-signed certificate", async () => {
      const directory = join(worker.directory, "tls");
      mkdirSync(directory);
      opensslCertificate(directory, "a");
      const inside = "/etc/nginx/conf.d";
      writeFileSync(
        join(directory, "a.conf"),
        `server { listen 443 ssl; ssl_certificate ${inside}/a.crt; ssl_certificate_key ${inside}/a.key;
        if (-f ${inside}/down) { return 503; } return 200; }`,
      );
      const flags = `${onWorker} --unhealthy keep --mount type=bind,src=${directory},dst=${inside}`;
      await skep(`${create} --name secure --probe https://:443/health ${flags} nginx`);
      await skep(`${create} --name greeting --probe tcp://:443/tls ${flags} nginx`);
      writeFileSync(join(directory, "down"), "");
      await expect.poll(() => skep("service ps --no-trunc secure"), patient).toContain("answers with status 503");
      expect(await skep("service ls")).toMatch(/greeting .* 1\/1/);
      await skep("service rm secure greeting");
    });

    test("a kept task leaves the balancer and the names, also through a restart of its daemon, and returns", async () => {
      const page = (slot: number, name: string) => join(worker.directory, `www${slot}`, name);
      for (const slot of [1, 2]) {
        mkdirSync(page(slot, ""));
        for (const name of ["health", "index.html"]) writeFileSync(page(slot, name), `${slot}\n`);
      }
      await skep("network create -d overlay --attachable net");
      const mount = `--mount type=bind,src=${worker.directory}/www{{.Task.Slot}},dst=/www`;
      const probe = "--probe http://:80/health --unhealthy keep";
      await skep(`${create} --name web ${probe} ${onWorker} ${mount} --replicas 2 -p 8080:80 --network net static`);
      await skep(
        "service create -q --no-resolve-image --stop-signal KILL --name peer --network net --constraint node.role==manager client",
      );
      const answering = async () => {
        const loop =
          "for n in 1 2 3 4 5 6 7 8 9 10 11 12; do curl -s --noproxy 127.0.0.1 -m 5 http://127.0.0.1:8080; done";
        return [...new Set((await manager.exec(["sh", "-c", loop])).stdout.trim().split("\n"))].sort();
      };
      const named = async () => (await skep("service exec peer nslookup -type=a tasks.web.")).match(/Address: 10\./g);
      const before = await idsOf("web");
      await expect.poll(answering, patient).toEqual(["1", "2"]);

      rmSync(page(1, "health"));
      await expect.poll(() => skep("service ps --no-trunc web"), patient).toMatch(/Unhealthy.*status 404/);
      await expect.poll(answering, patient).toEqual(["2"]);
      await expect.poll(named, patient).toHaveLength(1);
      const stock = await manager.docker(["service", "ps", "web"], { to: "skep" });
      expect(stock.stdout).toMatch(/web\.1 .*Starting .*unhealthy/);
      await worker.killDaemon();
      await worker.startDaemon();
      await expect.poll(() => hasLoadedKoffi(worker), patient).toBe(true);
      expect(await answering()).toEqual(["2"]);
      expect(await skep("service ls")).toContain("1/2");
      await expect.poll(() => skep("system status"), patient).toContain("web.1 on h2 is unhealthy");

      writeFileSync(page(1, "health"), "");
      await expect.poll(answering, patient).toEqual(["1", "2"]);
      await expect.poll(named, patient).toHaveLength(2);
      expect(await idsOf("web")).toEqual(before);
      expect(hasLoadedKoffi(manager)).toBe(false);
      await skep("service rm web peer");
    });

    test("a TCP probe survives backups, and replaces a container that a user has paused", async () => {
      await skep(`${create} --name tcp --probe tcp://:80 ${onWorker} --mount src=pages,dst=/www static`);
      const [first] = await idsOf("tcp");
      for (const mode of ["snapshot", "stop"])
        await skep(`volume backup pages --mode ${mode} -o ${manager.directory}/${mode}.tar`);
      expect(await idsOf("tcp")).toEqual([first]);
      await worker.engine.http.ok("POST", `/containers/${first}/pause`);
      await expect
        .poll(() => skep("service ps --no-trunc tcp"), patient)
        .toContain("port 80 gives no answer within 3 s");
      await expect.poll(() => skep("service ls"), patient).toContain("1/1");
      expect(await idsOf("tcp")).not.toEqual([first]);
      await skep("service rm tcp");
    });

    test("a deployer's steps migrate the database once, and a failed step leaves the old release", async () => {
      const ci = await createCredential(manager, "ci", ["--role", "deployer", "--stack", "shop"]);
      const deploy = (input: string) =>
        ci.skep("stack deploy --resolve-image never -c - shop".split(" "), { input, timeoutMs, mayFail: true });
      const inWeb = async (...words: string[]) =>
        (await manager.skep(["service", "exec", "shop_web", ...words])).stdout;
      const first = shop(1, "create table orders (id int);");
      expect(await deploy(first)).toMatchObject({ code: 0 });
      expect(await deploy(first)).toMatchObject({ code: 0 });
      const old = await idsOf("shop_web");

      const refused = await deploy(shop(2, "select 1;", "privileged: true"));
      expect(refused).toMatchObject({ code: 1, stdout: "", stderr: expect.stringContaining("privileged") });
      const broken = await deploy(shop(2, "alter table nothing add total int;"));
      expect(broken).toMatchObject({ code: 1, stderr: expect.stringContaining("shop_web: not updated yet") });
      expect(`${broken.stdout}${broken.stderr}`).toContain('relation "nothing" does not exist');
      expect(await idsOf("shop_web")).toEqual(old);

      await inWeb("touch", "/files/hold");
      const deploying = deploy(shop(3, "alter table orders add total int;"));
      await expect.poll(() => inWeb("cat", "/files/log"), patient).toBe("1\n3\n");
      await skep(`volume backup shop_files --mode snapshot -o ${manager.directory}/files.tar`);
      await inWeb("rm", "/files/hold");
      expect(await deploying).toMatchObject({ code: 0 });
      expect(
        await inWeb("sh", "-c", "echo $RELEASE; cat /files/log; psql -Atc 'select count(total) from orders'"),
      ).toBe("3\n1\n3\n0\n");
      await skep("stack rm shop");
      expect(await skep("service ls -q --filter name=shop")).toBe("");
    });
  },
);
