// A plain swarm of the last release has each hazard that can outlast a command. Then both nodes are upgraded. h3 is an
// outside client. The tests share that swarm and build on one another.

import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ProblemList } from "../../../src/docker/index.ts";
import { newestLevel } from "../../../src/store/index.ts";
import { needs } from "../../support/programs.ts";
import { writeTree } from "../../support/project-files.ts";
import { users } from "../../worker/sites/support.ts";
import { skepProgram } from "../support/daemon.ts";
import { documentedPorts, sh, startUfw } from "../support/firewalls.ts";
import { Hosts } from "../support/hosts.ts";
import { type Host, type Image, startHosts, web } from "../support/index.ts";
import { containerProcesses } from "../support/overlay.ts";
import { docker, soon, taskOn } from "../support/plain-containers.ts";
import { hasRelease, lastRelease, releasedProgram } from "../support/release.ts";
import { replaceDaemon, serviceContainers, startSwarm } from "../support/swarm.ts";

const app = web("1");
const database: Image = { ...app, name: "database:1", changes: [...app.changes, "VOLUME /d"] };
const create = "service create -d --no-resolve-image --stop-signal KILL --update-monitor 1ms";
const up = "compose up --wait --wait-monitor 0 --pull never";
const patiently = { timeout: 120_000, interval: 1_000 };
const timeout = 600_000;

/** What the client gets from h1, and with 8001 from the task on h2 behind it. */
const doors = ["8001/ 200", "8002/ 200", "80/ 401", "80/api/ 404"];

const [title, options] = needs(["ufw", "haproxy", "curl"], "a swarm of 0.10 with every hazard", { timeout });

describe.runIf(hasRelease(lastRelease))(title, options, () => {
  let all: Hosts;
  let swarm: Hosts;
  let [h1, h2, client] = [] as unknown as [Host, Host, Host];
  let before: readonly string[];

  /** Runs the CLI of h1's release, in the directory of a project. */
  function skep(line: string, project = ".") {
    const env = { SKEP: h1.daemon.program.join(" "), SKEP_HOST: `unix://${h1.daemon.socketPath}` };
    const script = `cd "$0"; skep() { $SKEP "$@"; }; ${line}`;
    return h1.exec(["sh", "-ec", script, join(h1.directory, project)], { env, timeoutMs: 200_000 });
  }
  const write = (project: string, file: object, others = {}) =>
    writeTree(join(h1.directory, project), { "compose.yaml": JSON.stringify(file), ...others });
  const knock = () =>
    Promise.all(
      doors.map(async (door) => {
        const [target] = door.split(" ");
        const curl = `curl -s -o /dev/null -w '%{http_code}' --noproxy '*' -m 20 -H 'Host: shop.test'`;
        return `${target} ${await sh(client, `${curl} http://${h1.address}:${target} || :`)}`;
      }),
    );
  async function problems(): Promise<readonly string[]> {
    const { json } = await h1.daemon.http.ok("GET", "/skep/v1/problems");
    return (json as ProblemList).Problems.map(({ Kind, Message }) => `${Kind}: ${Message}`).sort();
  }
  const inside = async (service: string, script: string) =>
    docker(h1, `exec ${await taskOn(h1, service)} sh -c`, script);

  async function bypassUfw(): Promise<void> {
    await docker(h1, `${create} --name mesh --constraint node.hostname==h2 -p 8001:80 ${app.name}`);
    await docker(
      h1,
      `${create} --name edge --constraint node.hostname==h1 -p mode=host,published=8002,target=80 web:1`,
    );
  }

  async function splitVolume(): Promise<void> {
    const deploy = { replicas: 2 };
    const command = ["sh", "-c", "touch /data/$(hostname); exec sleep 9999"];
    write("split", {
      services: { web: { image: app.name, command, volumes: ["up:/data"], deploy } },
      volumes: { up: {} },
    });
    await skep(`skep ${up}`, "split");
  }

  async function writeAnonymousVolume(): Promise<void> {
    await docker(h1, `${create} --name rows --constraint node.hostname==h1 ${database.name}`);
    await inside("rows", "echo order > /d/rows");
  }

  async function reviveSecret(): Promise<void> {
    await skep("printf leaked | skep secret create key -");
    await docker(h1, `${create} --name keyed --constraint node.hostname==h1 --secret key ${app.name}`);
    await taskOn(h1, "keyed");
    await skep("printf fresh | skep secret rotate key -; skep service rollback keyed");
    await soon(async () => expect(await inside("keyed", "cat /run/secrets/key")).toBe("leaked"));
  }

  async function exposeRoute(): Promise<void> {
    const site = (labels: object) => ({ image: app.name, deploy: { labels } });
    const services = {
      front: site({ "skep.http": "http://shop.test:80", "skep.http.password": "users" }),
      api: site({ "skep.http": "http://shop.test/api:80" }),
    };
    write("shop", { services, secrets: { users: { file: "users.txt" } } }, { "users.txt": users.ann });
    await skep(`skep ${up}`, "shop");
  }

  async function runBesideOrphan(): Promise<void> {
    for (const name of ["old", "new"]) {
      write("renamed", { services: { [name]: { image: app.name, volumes: ["db:/data"] } }, volumes: { db: {} } });
      await skep(`COMPOSE_IGNORE_ORPHANS=1 skep ${up}`, "renamed");
    }
  }

  /** h2 sends its VXLAN packets for h1 through a second interface. */
  async function detourOverlay(): Promise<void> {
    for (const host of swarm.all) {
      await sh(host, "ip link add side link eth0 up type macvlan mode bridge");
      await sh(host, `ip addr add 192.168.77.${host.number}/24 dev side`);
      await sh(host, "cd /proc/sys/net/ipv4/conf; echo 2 > all/rp_filter; echo 1 > all/arp_ignore");
      await sh(host, "echo 2 > /proc/sys/net/ipv4/conf/all/arp_announce");
    }
    await sh(h2, `ip route add ${h1.address} via 192.168.77.1 table 77; ip rule add ipproto udp dport 4789 lookup 77`);
  }

  beforeAll(async () => {
    all = await startHosts(3, { images: [app, database] });
    [h1, h2, client] = [all.host(1), all.host(2), all.host(3)];
    await client.engine.stop();
    swarm = new Hosts(all.run, [h1, h2]);
    await startUfw(h1, [...documentedPorts("manager", "private"), "80/tcp"]);
    for (const host of swarm.all) host.daemon.program = releasedProgram(lastRelease);
    await startSwarm(swarm);
    await skep("skep swarm update --dispatcher-heartbeat 30s");
    await detourOverlay();
    const hazards = [splitVolume, bypassUfw, writeAnonymousVolume, reviveSecret, exposeRoute, runBesideOrphan];
    for (const cause of hazards) await cause();
    await soon(async () => expect(await knock()).toEqual(doors));
    expect((await serviceContainers(swarm, "split_web")).map(({ host }) => host)).toEqual(["h1", "h2"]);
    before = await containerProcesses(swarm);
  }, timeout);
  afterAll(() => all?.end());

  test("the upgrade closes no port, and lists the hazards as problems", async () => {
    const answers = new Set<string>();
    const done = new AbortController();
    const knocking = (async () => {
      while (!done.signal.aborted) for (const answer of await knock()) answers.add(answer);
    })();
    try {
      for (const host of [h2, h1]) await replaceDaemon(swarm, host, skepProgram, h1);
      await expect.poll(() => h1.daemon.log(100_000), patiently).toContain(`format=${newestLevel}`);
      await expect
        .poll(problems, patiently)
        .toEqual([
          expect.stringMatching(/^data-shared: .*renamed_old/),
          expect.stringMatching(/^data-split: .*split_up/),
          expect.stringMatching(/^firewall-bypassed: On h1, packets from/),
          expect.stringMatching(/^firewall-bypassed: .*8001.tcp of mesh is open/),
          expect.stringMatching(/^firewall-bypassed: .*8002.tcp of edge is open/),
          expect.stringMatching(/^service-warning: keyed: .*an old version of the secret key/),
          expect.stringMatching(/^service-warning: mesh: .*in the task's own subnet/),
          expect.stringMatching(/^service-warning: shop_api: shop.test.api remains public/),
        ]);
    } finally {
      done.abort();
      await knocking;
    }
    expect([...answers]).toEqual(doors);
  });

  test("no container has restarted", async () => {
    expect(await containerProcesses(swarm)).toEqual(before);
  });

  test("the next deploy of a hazard is refused before any change, and names the way forward", async () => {
    await expect(skep("skep service update -d --env-add A=1 mesh")).rejects.toThrow("ufw allow 8001/tcp");
    await expect(skep(`skep ${up} --scale web=3`, "split")).rejects.toThrow("skep.data");
    await expect(skep(`skep ${up} --force-recreate`, "shop")).rejects.toThrow("skep.http.password");
    expect(await containerProcesses(swarm)).toEqual(before);
    expect(await knock()).toEqual(doors);
  });

  test("the next task gets what its predecessor wrote to an anonymous volume under 0.10", async () => {
    const old = await taskOn(h1, "rows");
    await skep("skep service update --force rows");
    expect(await taskOn(h1, "rows")).not.toBe(old);
    expect(await inside("rows", "cat /d/rows")).toBe("order");
  });
});
