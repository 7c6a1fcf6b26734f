// The containers of a Compose project on the worker h2 go through every kind of restart. Each test builds on the last.

import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { projectShell } from "../support/compose/shell.ts";
import { type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { nodeStates, setHeartbeat, startSwarm } from "../support/swarm.ts";

const file = `
x-base: &base {image: busybox, pull_policy: never, init: true, stop_grace_period: 1s}
services:
  db:
    <<: *base
    command: sh -c 'echo started; trap "echo hup >> /d/events" HUP; trap "sleep 3; exit 0" TERM; httpd -p 8000 -h /www; while :; do sleep 0.2; done'
    secrets: [password]
    volumes: ["data:/data"]
    networks: [default, back]
    ports: ["8080:8000"]
    healthcheck: {test: "test -s /run/secrets/password", interval: 1s}
    post_start: [{command: "sh -c 'echo up-$$WORD-$$(id -u) >> /hooks; \${HOOK:-true}'", user: root, environment: {WORD: a}}]
    pre_stop: [{command: "sh -c 'echo down >> hooks'", user: root, working_dir: /}]
    deploy: {restart_policy: {delay: 1s}}
  side: {<<: *base, command: sleep 9999, network_mode: "service:db"}
  client:
    <<: *base
    command: sleep 9999
    networks: [back]
    volumes: ["/var/run/docker.sock:/tmp/docker.sock"]
    deploy: {labels: {skep.socket: viewer}}
  far: {<<: *base, command: sleep 9999, profiles: [far], deploy: {placement: {constraints: [node.hostname==h1]}}}
  pair: {<<: *base, command: sleep 9999, profiles: [pair], deploy: {replicas: 2, placement: {constraints: [node.hostname==h2]}}}
networks: {back: {}}
volumes: {data: {}}
secrets: {password: {environment: PASSWORD}}`;

onRealHosts("the containers of a Compose project", () => {
  let hosts: Hosts;
  let worker: Host;
  let sh: ReturnType<typeof projectShell>;
  let ids: readonly string[];
  let db: string;

  const soon = (check: () => Promise<unknown>) => vi.waitFor(check, { timeout: 60_000, interval: 500 });
  const idsOf = async (label = "project=shop", host = worker) =>
    (await host.containers([`com.docker.compose.${label}`])).map(({ id }) => id).sort();
  const inDb = (script: string) => sh(`docker exec shop-db-1 sh -c '${script}'`);
  const expectKept = () =>
    soon(async () => {
      expect(await idsOf()).toEqual(ids);
      const seen = await sh(`docker exec shop-db-1 cat /run/secrets/password
        docker exec shop-side-1 timeout 5 wget -qO- 127.0.0.1:8000
        docker exec shop-client-1 sh -c 'test -S /tmp/docker.sock && timeout 5 wget -qO- db:8000'
        docker exec shop-far-1 timeout 5 wget -qO- tasks.shop_db:8000
        curl -sm2 ${worker.address}:8080
        skep compose ps db --format {{.Health}}`);
      expect(seen).toBe("hunter2own\nown\nown\nown\nhealthy\n");
    });

  beforeAll(async () => {
    hosts = await startHosts(2);
    worker = hosts.host(2);
    await startSwarm(hosts);
    await setHeartbeat(hosts.host(1), "4s");
    sh = projectShell(hosts, file);
    await sh(`skep swarm update --task-history-limit 2; skep node update --availability pause h1
      skep compose up --wait; skep node update --availability active h1; skep compose up -d far`);
    await inDb("echo own > /www/index.html");
    ids = await idsOf();
    [db = ""] = await idsOf("service=db");
  });
  afterAll(() => hosts?.end());

  test("survive restart and a crash, with their logs, and only the command runs the hooks", async () => {
    await sh("skep compose restart");
    await expectKept();
    await worker.crashContainer(db);
    await expectKept();
    expect(await inDb("cat /hooks")).toBe("up-a-0\ndown\nup-a-0\n");
    expect((await sh("skep compose logs --no-log-prefix db")).match(/started/g)).toHaveLength(3);
    expect(await sh("docker ps --filter name=shop-db-1 --format {{.Names}}", worker)).toMatch(/^shop-db-1\b/);
  });

  test("survive a restart of the daemon", async () => {
    await worker.killDaemon();
    await worker.startDaemon();
    await expectKept();
    await sh("skep compose cp db:/www/index.html copy");
  });

  test("stop within --timeout, and start again after their networks were pruned", async () => {
    await sh("skep compose stop -t 30");
    expect(await sh("skep compose ps -a db --format {{.ExitCode}}")).toBe("0\n");
    await worker.engine.http.ok("POST", "/networks/prune");
    await sh("skep volume prune --all --force; skep compose start");
    await expectKept();
  });

  test("get signals, and pause", async () => {
    await sh("skep compose kill -s SIGHUP db; sleep 1; docker kill -s HUP shop-db-1; skep compose pause db");
    expect(await sh(`docker inspect -f {{.State.Status}} ${db}`, worker)).toBe("paused\n");
    await sh("skep compose unpause");
    await expectKept();
    expect(await inDb("cat /d/events")).toBe("hup\nhup\n");
    await sh("skep compose pause db; skep compose restart db");
    await expectKept();
  });

  test.each([1, 2])("stay stopped between docker stop and start by ID on h%i", async (number) => {
    await sh(`docker stop -t 20 ${db}`, hosts.host(number));
    await sleep(5_000);
    expect(await idsOf("service=db")).toEqual([]);
    expect(await sh(`docker inspect -f {{.State.ExitCode}} ${db}`, worker)).toBe("0\n");
    await sh(`docker start ${db.slice(0, 12)}`, hosts.host(number));
    expect(await idsOf("service=db")).toEqual([db]);
    await expectKept();
  });

  test.each(["start", "up -d"])(
    "survive docker restart, and compose %s undoes a worker's docker stop",
    async (line) => {
      await sh(`docker restart ${db}; docker stop shop-db-1`, worker);
      await soon(async () => expect(await sh("skep service ps --no-trunc shop_db")).toContain("docker start"));
      await sh(`skep compose ${line}`);
      expect(await idsOf("service=db")).toEqual([db]);
      await expectKept();
    },
  );

  test("docker stop, start and restart reach one of two replicas on another node", async () => {
    await sh("skep compose up -d pair");
    const pair = await idsOf("service=pair");
    await sh(`docker stop --signal INT ${pair[0]}`);
    await sleep(3_000);
    expect(await idsOf("service=pair")).toEqual([pair[1]]);
    expect(await sh(`docker inspect -f {{.State.ExitCode}} ${pair[0]}`, worker)).toBe("130\n");
    await sh(`docker start ${pair[0]}; docker restart shop-pair-2`);
    expect(await idsOf("service=pair")).toEqual(pair);
    await sh("skep compose down pair");
  });

  test.each(["orderly", "power cut"] as const)("survive a reboot during which the node is down: %s", async (how) => {
    await worker.shutDown(how);
    await soon(async () => expect((await nodeStates(hosts.host(1)))["h2"]).toBe("Down Active"));
    await worker.powerOn();
    await worker.startEngine();
    await worker.startDaemon();
    await expectKept();
  });

  test("a drain keeps the hostname, and names the files that it leaves behind", async () => {
    const hostname = await inDb("hostname");
    const notes = await sh("skep node update --availability drain h2 2>&1");
    expect(notes.match(/.*leave behind.*/g)).toEqual([
      expect.stringMatching(/shop_db.*: .d.events, .hooks, .www.index.html$/),
    ]);
    await soon(async () => expect(await idsOf("project=shop", hosts.host(1))).toHaveLength(4));
    await soon(async () => expect(await inDb("hostname")).toBe(hostname));
    // If the next test killed the task before the move has ended, the volume would return to h2.
    await soon(async () => {
      const { json } = await hosts.host(1).daemon.http.ok("GET", "/skep/v1/volumes/shop_data/move");
      expect(json).not.toHaveProperty("Move");
    });
  });

  // containrrr/watchtower#878
  test.each(["kill?signal=SIGKILL", "stop"])("a tool that recreates one after %s leaves one writer", async (end) => {
    const host = hosts.host(1);
    const { http } = host.daemon;
    const [old] = await idsOf("service=db", host);
    const { Config, HostConfig } = (await http.ok("GET", `/containers/${old}/json`)).json as Record<string, object>;
    const create = () => http.ok("POST", "/containers/create?name=shop-db-1", { body: { ...Config, HostConfig } });
    await expect(create()).rejects.toThrow("409");
    await http.ok("POST", `/containers/${old}/${end}`);
    await sleep(500);
    await http.ok("DELETE", `/containers/${old}?force=1`);
    const { Id } = (await create()).json as { Id: string };
    await sh(
      `docker network disconnect -f shop_back ${Id}; docker network connect shop_back ${Id}; docker start ${Id}`,
    );
    await soon(async () => expect(await sh("skep compose ps db --format {{.Health}}")).toBe("healthy\n"));
    expect(await sh("docker ps -q --no-trunc --filter volume=shop_data")).toBe(`${Id}\n`);
  });

  test("a tool that asks for another image gets an error, and the replica runs again", async () => {
    const { http } = hosts.host(1).daemon;
    const { Config } = (await http.ok("GET", "/containers/shop-db-1/json")).json as Record<string, object>;
    await sh("docker commit $(docker ps -qf name=shop-far-1) newer; docker rm -f shop-db-1");
    await expect(http.ok("POST", "/containers/create", { body: { ...Config, Image: "newer" } })).rejects.toThrow(
      "skep compose -p shop pull",
    );
    expect(await idsOf("service=db", hosts.host(1))).toHaveLength(1);
  });

  test("a failing pre_stop is reported, and the container stops", async () => {
    await sh("docker exec -u root shop-db-1 sh -c 'rm /hooks; mkdir /hooks'");
    const warnings = async (line: string) => (await sh(`skep compose ${line} 2>&1`)).match(/(?<=WARNING: ).*pre_stop/g);
    expect(await warnings("stop db")).toEqual(["shop-db-1: pre_stop"]);
    expect(await sh("skep service ps --format {{.Error}} shop_db")).toContain("pre_stop");
    expect(await warnings("stop db")).toBeNull();
    await sh("skep compose up --wait db");
    expect(await warnings("down")).toEqual(["shop-db-1: pre_stop"]);
  });

  test("the Docker CLI's stack deploy keeps Compose's defaults, also when it prunes and adds services", async () => {
    const app = "{image: busybox, command: sleep 9999, user: root, stop_grace_period: 0s, volumes: [/anonymous]}";
    const save = (other: string) => `echo 'services: {app: ${app}, ${other}: ${app}}' > cli.yaml`;
    const deploy = "docker stack deploy --detach=false -q --prune --resolve-image never -c cli.yaml cli 2>&1";
    const inTask = (key: string, script: string) => sh(`skep service exec cli_${key} sh -c '${script}'`);
    await sh(`${save("old")}; skep compose -p cli -f cli.yaml up --wait`);
    await inTask("app", "echo a > /anonymous/file");
    expect(await sh(`${save("new")}; ${deploy}`)).not.toContain("loses");
    for (const key of ["app", "new"]) {
      await inTask(key, "echo b > /layer");
      await sh(`${deploy}; skep service restart cli_${key}`);
      expect(await inTask(key, "cat /layer")).toBe("b\n");
    }
    expect(await inTask("app", "cat /anonymous/file")).toBe("a\n");
    await sh("skep stack rm cli");
  });

  test("a failing post_start fails the deploy", async () => {
    await expect(sh("HOOK=false skep compose up -d")).rejects.toThrow("post_start");
  });
});
