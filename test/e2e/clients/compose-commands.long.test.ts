// The parts of `skep compose` that the seeded comparison does not reach. h1 is the manager, and h2 a worker.

import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { shellQuote } from "../../../src/base/index.ts";
import { needs, programPath } from "../../support/programs.ts";
import { Project } from "../support/builds.ts";
import { createCredential } from "../support/credentials.ts";
import { skepProgram } from "../support/daemon.ts";
import { type Hosts, startHosts } from "../support/hosts.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { startSwarm } from "../support/swarm.ts";

const server = "command: sleep 1d, stop_grace_period: 0s";
const on = (host: string) => `deploy: {placement: {constraints: [node.hostname==${host}]}}`;
const fileOf = (keys: string) => ({ "compose.yaml": `services: {db: {${server}, ${keys}}}\nvolumes: {data: {}}` });
const skep = skepProgram.map(shellQuote).join(" ");

onRealHosts(...needs(["docker-compose-2", "docker-buildx"], "skep compose"), () => {
  let hosts: Hosts;
  let shop: Project;

  /** Resolves with stdout. `docker` uses Skep's socket, and `real` is Docker Compose. */
  async function sh(project: Project, script: string, prefix: readonly string[] = []): Promise<string> {
    const prelude = `compose() { ${skep} compose "$@"; }; real() { ${shellQuote(programPath("docker-compose-2"))} "$@"; }
      docker() { command docker -H "$SKEP_HOST" "$@"; }`;
    return (await project.exec([...prefix, "sh", "-ec", `${prelude}\n${script}`])).stdout;
  }

  beforeAll(async () => {
    hosts = await startHosts(2);
    await startSwarm(hosts);
    shop = new Project(hosts.host(1), "shop").write(
      fileOf(`image: busybox, container_name: pg, volumes: ["data:/data"], ${on("h2")}`),
    );
    await sh(shop, "compose up -d; compose exec -u 0 db rm /bin/tar");
  });
  afterAll(() => hosts?.end());

  test("docker exec reaches a container_name on another node, and through that node's own socket", async () => {
    expect(await sh(shop, "head -c 3000000 /dev/zero | docker exec -i pg sh -c 'wc -c; exit 4' || echo $?")).toBe(
      "3000000\n4\n",
    );
    expect(await sh(shop, "docker exec -t pg id -u; docker inspect -f {{.State.Status}} pg")).toBe("1000\r\nrunning\n");
    expect(await sh(shop, "docker exec $(compose ps -q db) id -u")).toBe("1000\n");
    expect(await sh(shop, "docker pause pg; docker unpause pg")).toBe("pg\npg\n");
    await expect(sh(shop, "docker diff pg")).rejects.toThrow("is on another node");
    const onWorker = shop.with({ SKEP_HOST: `unix://${hosts.host(2).daemon.socketPath}` });
    const lookups = "docker exec pg id -u; docker ps -f name=^pg$ --format {{.Names}}; docker inspect -f {{.Name}} pg";
    expect(await sh(onWorker, lookups)).toBe("1000\npg\n/pg\n");
  });

  test("docker start and stop reach a created service on another node", async () => {
    const script = `compose create --force-recreate >&2; compose ps -q; docker start pg; docker exec pg id -u
      docker stop pg; compose ps -a --format {{.State}}; docker start pg pg; docker exec -u 0 pg rm /bin/tar`;
    expect(await sh(shop, script)).toBe("pg\n1000\npg\nexited\npg\npg\n");
  });

  test("a worker's socket gives no name to a limited deployer's container", async () => {
    const project = new Project(hosts.host(1), "chat").write(
      fileOf(`image: busybox, container_name: vault, ${on("h2")}`),
    );
    const user = await createCredential(hosts.host(1), "chat", ["--role", "deployer", "--stack", "chat"]);
    await sh(project.with({ SKEP_ACCESS: user.variable }), "compose up -d");
    const onWorker = project.with({ SKEP_HOST: `unix://${hosts.host(2).daemon.socketPath}` });
    for (const each of [project, onWorker])
      await expect(sh(each, "docker exec vault true")).rejects.toThrow("No such container");
    expect(await sh(onWorker, "docker ps -qf name=vault; docker ps -qf name=chat_db | wc -l")).toBe("1\n");
    await expect(user.docker(["stop", "pg"])).rejects.toThrow("permission denied");
  });

  test("the client of a port on localhost is in the task's subnet, as under Docker Compose", async () => {
    const keys = `image: busybox, stop_grace_period: 0s, command: nc -ll -p 7000 -e netstat -tn, ports: ["127.0.0.1:$PORT:7000"]`;
    for (const [command, PORT] of Object.entries({ real: "7001", compose: "7002" })) {
      const project = new Project(hosts.host(1), command).with({ PORT });
      await sh(project.write({ "compose.yaml": `services: {door: {${keys}}}` }), `${command} up -d`);
      await expect
        .poll(() => sh(project, "sleep 1 | busybox nc 127.0.0.1 $PORT"))
        .toMatch(/(\d+\.\d+\.\d+)\.\d+:7000 +(::ffff:)?\1\.\d+:/);
    }
  });

  // h1 builds and runs the image, so its engine may hide the VOLUME: https://github.com/moby/moby/pull/51629
  test("build, ls, variables, an attached up and down work as under Docker Compose", async () => {
    const script = `export COMPOSE_FILE=app.yaml COMPOSE_PROFILES=on COMPOSE_PROJECT_NAME=$C-app
      up() { $C up -d "$@" db >&2; docker exec $C-app-db-1 sh -c 'echo $(cat /v) $(ls /www); touch /www/own'; }
      echo 1 > v; $C build >&2; echo 2 > v; up; up --build; $C ls | grep ^$C-app | grep -o 'running(.)'
      $C down >&2; up; $C up once | grep -o 'once-1 .*hello'`;
    for (const C of ["real", "compose"]) {
      const project = new Project(hosts.host(1), `${C}-app`).with({ C }).write({
        "app.yaml": `services:
          db: {${server}, ${on("h1")}, build: ., profiles: ["on"], volumes: ["./new:/new"]}
          once: {image: busybox, command: echo hello, ${on("h1")}}`,
        Dockerfile: "FROM busybox\nCOPY v /v\nCOPY v /www/v\nVOLUME /www\n",
      });
      expect(await sh(project, script), C).toBe("1 v\n2 own v\nrunning(1)\n2 v\nonce-1  | hello\n");
    }
    expect(await sh(shop, "ls ../docker/volumes/compose-app_db.*.skep-aside-*/_data")).toBe("own\nv\n");
    expect(await sh(shop, "compose -p compose-app down -v >&2; ls ../docker/volumes")).not.toContain("compose-app");
    expect(await sh(shop, "stat -c %u ../compose-app/new")).toBe("1000\n");
  });

  test("tools find a task by Compose's labels, but Docker Compose does not touch it", async () => {
    const worker = hosts.host(2);
    const tasks = () => worker.containers(["com.docker.compose.project=shop", "com.docker.compose.service=db"]);
    const before = await tasks();
    for (const { socketPath } of [worker.engine, worker.daemon])
      await sh(
        shop.with({ DOCKER_HOST: `unix://${socketPath}` }),
        "real stop; real kill || :; real down -v --remove-orphans || :",
      );
    expect([before.length, await tasks()]).toEqual([1, before]);
  });

  test("cp follows the rules of docker cp, and names what fails", async () => {
    shop.write({ "conf/a": "one\n", "conf/sub/empty": "" });
    const script = `ln -s a conf/link; compose cp conf db:/data; compose cp conf/. db:data/conf/sub; compose cp -a conf/a db:/data/b
      compose cp db:/data out; compose cp -L db:/data/conf/link out; find out ! -type d | sort | xargs; cat out/link
      compose exec db stat -c %u /data/b; compose cp db:/data/b - | compose cp - db:/tmp; compose exec db cat /tmp/b`;
    expect(await sh(shop, script)).toBe(
      "out/b out/conf/a out/conf/link out/conf/sub/a out/conf/sub/empty out/conf/sub/link out/conf/sub/sub/empty out/link\none\n1000\none\n",
    );
    await expect(sh(shop, "compose cp db:/none .")).rejects.toThrow("no such file or directory in the container");
    await expect(sh(shop, "truncate -s 20M large; compose cp large db:/no/where")).rejects.toThrow(
      /Could not find|No such/,
    );
    await expect(sh(shop, "compose cp db:/bin/busybox no/where")).rejects.toThrow("ENOENT");
  });

  test("cp streams 1 GB in both directions with flat memory", async () => {
    const peaks = () =>
      hosts.all.map(
        ({ daemon }) => Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${daemon.pid}/status`, "utf8"))?.[1]) / 1024,
      );
    const before = peaks();
    shop.write({ "peak.cjs": 'process.on("exit", () => console.log(process.resourceUsage().maxRSS / 1024))' });
    const script = `truncate -s 1G big; echo end >> big; export NODE_OPTIONS="-r ./peak.cjs"
      compose cp big db:/data; compose cp db:/data/big back; cmp big back; rm back`;
    const cliMiB = (await sh(shop, script)).trim().split("\n").map(Number);
    const growthMiB = peaks().map((peak, at) => peak - (before[at] ?? 0));
    console.info({ cliMiB, growthMiB });
    expect(Math.max(...cliMiB, ...growthMiB)).toBeLessThan(256);
  });

  test("a deployer copies, runs and executes only in its own project", async () => {
    const project = new Project(hosts.host(1), "blog").write(fileOf(`image: busybox, ${on("h1")}`));
    const user = await createCredential(hosts.host(1), "ci", ["--role", "deployer", "--stack", "blog"]);
    const env = { SKEP_ACCESS: user.variable };
    expect(
      await sh(project.with(env), "compose run db echo hi; compose up -d >&2; compose cp compose.yaml db:/tmp"),
    ).toBe("hi\n");
    expect((await user.docker(["exec", "-i", "blog-db-1", "sh"], { input: "ls /tmp" })).stdout).toBe("compose.yaml\n");
    await expect(user.docker(["exec", "pg", "true"])).rejects.toThrow("No such container");
    for (const line of ["cp db:/etc/passwd .", "cp compose.yaml db:/tmp"])
      await expect(sh(shop.with(env), `compose ${line}`)).rejects.toThrow("shop is not one of your stacks");
    const built = project.with(env).write({ "other.yaml": "services: {db: {build: .}}" });
    await expect(sh(built, "compose -p shop -f other.yaml build")).rejects.toThrow("permission denied");
  });

  test("a project of Docker Compose is handed over with its data", async () => {
    const project = new Project(hosts.host(1), "wiki").write(fileOf('image: busybox, volumes: ["data:/data", /d]'));
    await sh(project, "real up -d; real exec -T db sh -c 'echo rows > /data/db'");
    await expect(sh(project, "compose up -d")).rejects.toThrow(/docker compose -p wiki down.*db: [0-9a-f]{64}:\/d/s);
    expect(await sh(project, "real down; compose up -d >&2; compose exec db cat /data/db")).toBe("rows\n");
  });

  // https://github.com/containers/podman-compose/issues/1453
  test("up builds an image once, and then uses what build or --build has made", async () => {
    const project = new Project(hosts.host(1), "site").write({
      ...fileOf("build: ."),
      Dockerfile: "FROM busybox\nARG A=a\nENV A=$A\nCOPY v /v\n",
    });
    const script = `up() { compose up -d "$@" >&2; compose exec db sh -c 'echo $A$(cat /v)'; }
      echo 1 > v; up; echo 2 > v; compose down >&2; up; compose build --build-arg A=b >&2; up --no-deps db; echo 3 > v; up --build`;
    expect(await sh(project, script)).toBe("a1\na1\nb2\na3\n");
  });

  test("a first up from a laptop stops at unsent files, and what run wrote before it stays", async () => {
    const project = new Project(hosts.host(1), "mail").write({
      ...fileOf('image: busybox, volumes: ["./conf:/conf", "data:/data"]'),
      "conf/key": "hush\n",
    });
    const place = join(hosts.run.path, "laptop");
    mkdirSync(place);
    for (const host of hosts.all) await host.exec(["mount", "-t", "tmpfs", "tmpfs", place]);
    const laptop = (script: string) =>
      sh(project, `mount -t tmpfs tmpfs ${place}; cp -a . ${place}/mail; cd ${place}/mail; ${script}`, [
        "unshare",
        "--mount",
      ]);
    await expect(laptop("compose up -d")).rejects.toThrow(
      /without .\/conf\/. Nothing was changed.\nTo send these files, add --send-untracked .\/conf/,
    );
    const script = `compose ps -aq; compose run --send-untracked ./conf db cp /conf/key /data
      compose up -d >&2; compose down >&2; compose up -d >&2; compose exec db cat /conf/key /data/key`;
    expect(await laptop(script)).toBe("hush\nhush\n");
  });
});
