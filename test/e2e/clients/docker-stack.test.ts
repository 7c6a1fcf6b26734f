// `docker stack` of every stock CLI on this machine, with Skep on two real hosts.

import { existsSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { asRoot, busybox, type Hosts, selectedDockerClis, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { allContainers, setHeartbeat, startSwarm, untilRunning } from "../support/swarm.ts";

const clis = await selectedDockerClis();
const patient = { timeout: 60_000, interval: 200 };

/** With these directories of the host, a task can run the stock CLI. */
const programs = ["/usr", "/lib", "/lib64"].filter(existsSync).map((path) => `"${path}:${path}:ro"`);

const stackFile = `
version: "3.8"
x-common: &common
  image: busybox
  stop_signal: SIGKILL
services:
  web:
    <<: *common
    command: httpd -f -h /www
    ports: ["8080:80"]
    hostname: "web{{.Task.Slot}}"
    read_only: true
    cap_drop: [NET_RAW, MKNOD]
    ulimits: { nofile: 1000, core: 0 }
    extra_hosts: { one: 10.30.0.1, two: 10.30.0.2, gateway: host-gateway }
    logging: { options: { max-size: 1m, tag: "{{.Name}}" } }
    healthcheck: { test: test -s /www/page, interval: 1s }
    volumes: [/cache, "data:/www", { type: tmpfs, target: /run }]
    networks: { default: { aliases: [shop.test] } }
    secrets: [key, { source: key, target: /www/key, uid: "70", mode: 0440 }]
    configs: [{ source: page, target: /www/page }]
    deploy:
      update_config: { monitor: 100ms }
      placement: { constraints: [node.role == worker] }
  client:
    <<: *common
    command: /bin/sleep 1d
    dns: 127.0.0.1
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro", ${programs.join(", ")}]
    deploy:
      mode: global
      placement: { constraints: [node.role == manager] }
networks:
  default: { ipam: { config: [{ subnet: 172.29.20.0/28 }] } }
volumes:
  data: { driver_opts: { type: tmpfs, device: tmpfs } }
secrets:
  key: { file: ./key }
configs:
  page: { file: ./page, template_driver: golang }
`;

let hosts: Hosts;

onRealHosts("docker stack", () => {
  beforeAll(async () => {
    hosts = await startHosts(2, { images: [asRoot(busybox)] });
    await startSwarm(hosts);
    await setHeartbeat(hosts.host(1), "4s");
  });
  afterAll(() => hosts[Symbol.asyncDispose]());

  test.each(clis)(
    "$version deploys, lists, deploys again after a rotation, and removes",
    async ({ path: cli, version }) => {
      const h1 = hosts.host(1);
      const save = (name: string, text: string) => writeFileSync(`${h1.directory}/${name}`, text);
      const docker = async (line: string) => (await h1.docker(line.split(" "), { to: "skep", cli })).stdout;
      const deploy = () => docker(`stack deploy --prune --resolve-image never -c ${h1.directory}/stack.yml shop`);
      const tasks = () => docker("stack ps --format {{.ID}}:{{.DesiredState}} shop");
      const expectNoChange = async () => {
        const before = await tasks();
        const history = await h1.daemon.http.ok("GET", "/skep/v1/services/shop_web/history");
        expect(await deploy()).toContain("Updating service shop_web");
        expect((await h1.daemon.http.ok("GET", "/skep/v1/services/shop_web/history")).json).toEqual(history.json);
        expect(await tasks()).toBe(before);
      };
      save("stack.yml", stackFile);
      // The swarm refuses a value that a rotation has replaced, also after the stack's removal.
      const one = `one of ${version}`;
      const two = `two of ${version}`;
      save("key", one);
      save("page", '{{.Node.Hostname}} {{secret "/www/key"}}');

      if (!version.startsWith("20."))
        expect(await docker(`stack config -c ${h1.directory}/stack.yml`)).toContain("golang");
      expect(await deploy()).toContain("Creating secret shop_key\nCreating config shop_page\n");
      await expect
        .poll(() => docker("stack services --format {{.Name}},{{.Replicas}},{{.Ports}} shop"), patient)
        .toBe("shop_client,1/1,\nshop_web,1/1,*:8080->80/tcp\n");
      expect(await docker("stack ls")).toMatch(/\nshop +2/);
      expect(await docker("stack ps shop")).toMatch(/shop_web\.1 +busybox:latest +h2 +Running/);
      const [client] = (await untilRunning(hosts, "shop_client", 1, patient.timeout)).containers;
      const page = (address: string) =>
        expect.poll(
          () => docker(`exec ${client?.id} /bin/busybox timeout 3 /bin/busybox wget -qO- ${address}/page`),
          patient,
        );
      for (const name of ["web", "web1", "shop.test", "tasks.shop_web"]) await page(name).toBe(`h2 ${one}`);
      await page(`${h1.address}:8080`).toBe(`h2 ${one}`);
      await expectNoChange();

      await h1.skep(["secret", "rotate", "shop_key", "-"], { input: two });
      await page("web").toBe(`h2 ${two}`);
      await expect(deploy()).rejects.toThrow("only updates to Labels are allowed: shop_key was rotated");
      save("key", two);
      await expectNoChange();
      for (const line of [
        "secret inspect --pretty shop_key",
        "config inspect --pretty shop_page",
        "config inspect shop_page",
      ]) {
        expect((await h1.skep(line.split(" "))).stdout).toBe(await docker(line));
      }

      const stacksInTask = () => docker(`exec ${client?.id} /usr/bin/docker stack ls --format {{.Name}}`);
      expect(await stacksInTask()).toBe("shop\n");
      await h1.killDaemon();
      await h1.startDaemon();
      await expect.poll(stacksInTask, patient).toBe("shop\n");

      await docker("stack rm shop");
      expect((await docker("secret ls -q")) + (await docker("config ls -q")) + (await docker("service ls -q"))).toBe(
        "",
      );
      expect(await docker("network ls")).not.toContain("shop");
      await expect.poll(() => allContainers(hosts), patient).toEqual([]);
      await expect
        .poll(async () => (await hosts.host(2).exec(["sh", "-c", "ls /run/skep-secrets-*"])).stdout, patient)
        .toBe("");
    },
  );
});
