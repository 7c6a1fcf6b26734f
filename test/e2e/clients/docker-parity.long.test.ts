// Real clients get Docker's answers about networks, plain containers and joins. h1 is the manager, h2 a worker.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import { type Host, type Hosts, startHosts, web } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { addressOf, docker, lookUp, soon, taskOn } from "../support/plain-containers.ts";
import { setHeartbeat, startSwarm } from "../support/swarm.ts";

const service = "service create -d --no-resolve-image --stop-grace-period 0s";

/** A legacy network plugin with the scope in its second argument. It agrees to everything. */
const plugin = `require("node:http").createServer((request, response) => response.end(JSON.stringify(
  { "/Plugin.Activate": { Implements: ["NetworkDriver"] }, "/NetworkDriver.GetCapabilities": { Scope: process.argv[2] } }[request.url] ?? {},
))).listen(process.argv[1])`;

onRealHosts("Docker's answers", { timeout: 240_000 }, () => {
  let hosts: Hosts;
  let manager: Host;
  let worker: Host;
  let appId: string;

  beforeAll(async () => {
    hosts = await startHosts(2, { images: [web("1")] });
    [manager, worker] = [hosts.host(1), hosts.host(2)];
    await startSwarm(hosts);
    await setHeartbeat(manager, "4s");
    appId = await docker(manager, "network create -d overlay --attachable app");
    await manager.docker(["secret", "create", "token", "-"], { to: "skep", input: "hush" });
    await manager.docker(["config", "create", "settings", "-"], { to: "skep", input: "a=1" });
    const mounts = `--mount src=data,dst=/data --mount type=bind,src=${manager.directory}/home,dst=/home,ro --mount type=tmpfs,dst=/scratch`;
    const more = "--secret token --config settings --network app --constraint node.role==manager -p 8080:80";
    await docker(manager, `${service} --name site ${mounts} ${more} web:1`);
    await docker(worker, "run -d --name box --network app web:1");
  }, 240_000);
  afterAll(() => hosts?.end());

  test(...needs(["docker-compose-2"], "a second `docker compose up -d` keeps the containers"), async () => {
    const box = { image: "web:1", stop_grace_period: "0s", networks: ["app", "own"] };
    const networks = { app: { external: true }, own: { driver: "overlay", attachable: true } };
    const file = join(manager.directory, "compose.json");
    writeFileSync(file, JSON.stringify({ services: { box }, networks }));
    const compose = async (...args: string[]) => {
      const cli = programPath("docker-compose-2");
      return (await manager.docker(["-p", "shop", "-f", file, ...args], { to: "skep", cli, timeoutMs: 120_000 }))
        .stdout;
    };
    await compose("up", "-d");
    const first = await compose("ps", "-q");
    expect(first).toMatch(/^[0-9a-f]{64}\n$/);
    await compose("up", "-d");
    expect(await compose("ps", "-q")).toBe(first);
    await compose("down");
    expect(await docker(manager, "network ls")).not.toContain("shop_own");
  });

  test("containers and filters have the network's id, on a manager and on a worker", async () => {
    for (const [host, container] of [
      [manager, await taskOn(manager, "site")],
      [worker, "box"],
    ] as const) {
      expect(await addressOf(host, container, "app", "NetworkID")).toBe(appId);
      const id = await docker(host, `inspect -f {{.Id}} ${container}`);
      expect(await docker(host, `network inspect -f {{.Containers}} ${appId}`)).toContain(id);
      for (const value of ["app", appId, appId.slice(0, 12)]) {
        expect(await docker(host, `ps -q --no-trunc -f network=${value}`)).toBe(id);
      }
      const bridge = (
        await host.docker(["network", "inspect", "-f", "{{.Id}}", "app"], { to: "engine" })
      ).stdout.trim();
      for (const path of ["/containers/json", `/containers/${id}/json`, "/system/df", "/networks"]) {
        expect(JSON.stringify((await host.daemon.http.ok("GET", path)).json), path).not.toContain(bridge);
      }
    }
  });

  test("a network keeps its id and name when the engine has another network of that name", async () => {
    const id = await docker(manager, "network create -d overlay --attachable twin");
    await worker.docker(["network", "create", "twin"], { to: "engine" });
    await docker(worker, `run -d --name second --network ${id} web:1`);
    expect(await addressOf(worker, "second", "twin", "NetworkID")).toBe(id);
    expect(await docker(worker, "ps -f network=twin --format {{.Names}}:{{.Networks}}")).toBe("second:twin");
    await docker(worker, "rm -f second");
    await soon(() => docker(manager, "network rm twin"));
    const format = "{{.Action}},{{.Actor.ID}},{{.Actor.Attributes.name}},{{.Actor.Attributes.type}}";
    const expected = ["create", "connect", "disconnect", "destroy"].map((action) => `${action},${id},twin,overlay`);
    await soon(async () => {
      const events = await docker(worker, `events --since 1 --until 0s -f network=${id} --format ${format}`);
      expect(events.split("\n")).toEqual(expected);
    });
  });

  test(...needs(["docker-29"], "the docker CLI 29 reads every object"), async () => {
    await docker(
      manager,
      `${service} --name rr --network app --endpoint-mode dnsrr --replicas 0 --dns 10.30.0.1 web:1`,
    );
    const cli = programPath("docker-29");
    const read = async (words: string) => (await manager.docker(words.split(" "), { to: "skep", cli })).stdout;
    expect(JSON.parse(await read("network inspect -v app"))[0].Services.site.VIP).toMatch(/^10\./);
    const task = await taskOn(manager, "site");
    const taskId = (await read("service ps -q site")).trim();
    for (const words of [
      "network inspect -v ingress",
      "network ls",
      "info",
      "version",
      "node inspect h1 h2",
      `inspect site rr ${task} ${taskId}`,
    ]) {
      expect(await read(words)).not.toBe("");
    }
  });

  test("connecting again gives a created container its alias, and is refused for a running container", async () => {
    await docker(worker, "create --name late --network app web:1");
    const ip = await addressOf(worker, "late", "app", "IPAMConfig.IPv4Address");
    await docker(worker, "network connect --alias db app late");
    await expect(docker(worker, "network connect --ip 10.99.0.1 app late")).rejects.toThrow("subnet");
    await docker(worker, "start late");
    await soon(async () => expect(await lookUp(manager, await taskOn(manager, "site"), "db")).toEqual([ip]));
    await expect(docker(worker, `network connect ${appId} late`)).rejects.toThrow(
      "late is already attached to network app",
    );
    await docker(worker, "stop -t 0 late");
    await docker(worker, `network connect --alias cache ${appId} late`);
    await docker(worker, "start late");
    await soon(async () => expect(await lookUp(worker, "box", "cache")).toEqual([ip]));
  });

  test("--volumes-from a task passes on its mounts without its secrets and configs", async () => {
    const task = await taskOn(manager, "site");
    expect(await docker(manager, `exec ${task} sh -c`, "echo kept >/data/file; cat /run/secrets/token")).toBe("hush");
    const script =
      "cat /data/file; grep -E ' /(data|home|scratch|settings|run/secrets)' /proc/mounts | cut -d, -f1 | cut -d' ' -f2,4 | sort";
    const seen = (flags: string) => docker(manager, `run --rm ${flags} web:1 sh -c`, `exec 2>/dev/null; ${script}`);
    expect(await seen(`--volumes-from ${task}`)).toBe("kept\n/data rw\n/home ro\n/scratch rw");
    expect(await seen(`--volumes-from ${task}:ro --network app`)).toBe("kept\n/data ro\n/home ro\n/scratch ro");
    expect(await seen(`--volumes-from ${task} -v other:/data/`)).toBe("/data rw\n/home ro\n/scratch rw");
  });

  test("a legacy plugin makes local networks, but no network of the swarm", async () => {
    await manager.exec(["mkdir", "-p", "/run/docker/plugins"]);
    for (const scope of ["global", "local"]) {
      const socket = `/run/docker/plugins/${scope}-net.sock`;
      await manager.start([process.execPath, "-e", plugin, socket, scope], join(manager.directory, "plugin.log"));
      await soon(() => manager.exec(["test", "-S", socket]));
    }
    await docker(manager, "network create -d local-net near");
    for (const flags of ["-d global-net", "-d local-net --scope swarm"]) {
      await expect(docker(manager, `network create ${flags} far`)).rejects.toThrow("not supported in swarm mode");
    }
    expect(await docker(manager, "network ls -q -f name=far")).toBe("");
  });

  test("a node that leaves disconnects its plain containers and removes the networks", async () => {
    await docker(worker, "run -d --name guest web:1");
    await docker(worker, "network connect app guest");
    await docker(worker, "swarm leave --force");
    expect(await docker(worker, "network ls --format {{.Name}}")).toBe("bridge\nhost\nnone\ntwin");
    const running = await docker(worker, "ps --format {{.Names}}:{{.Networks}}");
    expect(running.split("\n").sort()).toEqual(["box:", "guest:bridge", "late:"]);
    expect(await docker(worker, "exec guest cat /etc/resolv.conf")).not.toContain("Skep");
  });

  test("a network that an older release left behind can be removed", async () => {
    await worker.docker(["network", "create", "--label", `skep.network=${appId}`, "app"], { to: "engine" });
    await docker(worker, "network rm app");
    expect(await docker(worker, "network ls")).not.toContain("app");
  });

  test("a join whose packets are dropped stays pending, and ends once they arrive", async () => {
    const token = await docker(manager, "swarm join-token -q worker");
    const rule = ["INPUT", "-p", "tcp", "-s", worker.address, "--dport", "2377", "-j", "DROP"];
    const state = () => docker(worker, "info -f {{.Swarm.LocalNodeState}}");
    await manager.exec(["iptables", "-I", ...rule]);
    const joining = worker.docker(["swarm", "join", "--token", token, manager.address], {
      to: "skep",
      timeoutMs: 90_000,
    });
    await expect(joining).rejects.toThrow("Timeout was reached before node joined");
    expect(await state()).toBe("pending");
    await manager.exec(["iptables", "-D", ...rule]);
    await soon(async () => expect(await state()).toBe("active"));
  });

  test("a swarm may advertise the loopback interface", async () => {
    await docker(worker, "swarm leave");
    await docker(worker, "swarm init --advertise-addr lo");
    expect(await docker(worker, "info -f {{.Swarm.NodeAddr}}")).toBe("127.0.0.1");
  });
});
