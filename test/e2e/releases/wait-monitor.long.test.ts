// `compose up --wait-monitor` on a real host. The update's own monitor lasts an hour, so only the flag ends the wait.

import { expect, test } from "vitest";
import { needs } from "../../support/programs.js";
import { Project } from "../support/builds.js";
import { eventually } from "../support/eventually.js";
import { startHosts } from "../support/hosts.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { startSwarm } from "../support/swarm.js";

const file = (release: number) => `
services:
  init: {image: busybox, pull_policy: never, command: "true", restart: "no"}
  web:
    image: busybox
    pull_policy: never
    stop_signal: KILL
    command: sh -c 'echo ${release} > /tmp/index.html; httpd -p 8000 -h /tmp; until [ -e /tmp/crash ]; do sleep 0.1; done; exit 1'
    healthcheck: {test: test -e /tmp/index.html, interval: 300ms}
    deploy:
      labels: {skep.http: "http://shop.test:8000"}
      update_config: {monitor: 1h}`;

onRealHosts(...needs(["haproxy"], "up --wait-monitor"), () => {
  // https://github.com/docker/compose/issues/11638
  test("0 returns once the site works, and the leader rolls a later crash back", { timeout: 400_000 }, async () => {
    await using hosts = await startHosts(1);
    await startSwarm(hosts);
    const host = hosts.host(1);
    const project = new Project(host, "shop");
    const skep = async (line: string) => (await project.skep(line.split(" "), { timeoutMs: 120_000 })).stdout;
    const page = async () => (await host.exec(["curl", "-sm", "10", "-H", "Host: shop.test", host.address])).stdout;
    const history = () => skep("stack history --format {{.Result}} shop");
    const until = (read: () => Promise<string>, text: string) =>
      eventually(async () => (await read()) === text, { what: text, withinMs: 120_000, everyMs: 500 });

    project.write({ "compose.yaml": file(1) });
    await skep("compose up -d --wait --wait-monitor 0");
    expect(await page()).toBe("1\n");
    await until(history, "converged\n");

    project.write({ "compose.yaml": file(2) });
    expect(await skep("compose up --wait --wait-monitor 0 web")).toMatch(/Stack shop started\n$/);
    await until(page, "2\n");
    expect(await history()).toBe("deploying\nconverged\n");

    await project.skep("compose exec -d web touch /tmp/crash".split(" "));
    await until(history, "rolled back\nconverged\n");
    await until(page, "1\n");
  });
});
