// Stages a bad night on three managers, so that a test can ask Skep about it afterwards. In this order: an order fails,
// the site is slow while a worker leaks memory until it is killed, the shop is deployed eight times, the leader's
// daemon is killed, and all hosts lose power.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, vi } from "vitest";
import type { Host, Hosts } from "./index.ts";
import { scaled } from "./scale.ts";
import { leaderOf, startSwarm, untilRunning } from "./swarm.ts";

export const slowMinutes = scaled({ release: 3, soak: 60 });
export const deploys = 8;
export const failedOrder = "4711";

const patiently = { timeout: 180_000, interval: 2_000 };

/** The page takes two seconds while the file /tmp/slow exists. */
const shop = `mkdir -p /www/cgi-bin && cd /www/cgi-bin
printf '%s\\n' '#!/bin/sh' '[ -e /tmp/slow ] && sleep 2' 'printf "Content-Type: text/plain\\r\\n\\r\\nok"' > page
cat > order <<'END'
#!/bin/sh
if [ "$PATH_INFO" = /${failedOrder} ]; then
  echo "ERROR order ${failedOrder} failed: the card's currency XAU is not supported" >&2
  printf 'Status: 500 Internal Server Error\\r\\n'
else echo "order \${PATH_INFO#/} confirmed" >&2; fi
printf 'Content-Type: text/plain\\r\\n\\r\\n'
END
chmod +x page order
echo "shop $VERSION is listening"
exec httpd -f -p 8080 -h /www`;

/** It keeps 1 MB more every two seconds while the file /tmp/leak exists. */
const worker = `awk 'BEGIN { while (system("sleep 2") == 0) if (system("test -e /tmp/leak") == 0) kept[n++] = sprintf("%1000000s", n) }'`;

const composeFile = (version: number): string => {
  const service = (script: string) => ({
    image: "busybox:latest",
    pull_policy: "never",
    init: true,
    restart: "always",
    command: ["sh", "-c", script.replaceAll("$", "$$$$")],
  });
  const labels = { "skep.http": "http://shop.test:8080" };
  const web = { ...service(shop), environment: { VERSION: version }, deploy: { labels } };
  return JSON.stringify({ name: "shop", services: { web, worker: { ...service(worker), mem_limit: "64m" } } });
};

export type Night = Awaited<ReturnType<typeof stageBadNight>>;

/** Returns when each thing happened. The hosts need the image `busybox`. */
export async function stageBadNight(hosts: Hosts) {
  const first = hosts.host(1);
  const file = join(first.directory, "shop", "compose.yaml");
  mkdirSync(join(first.directory, "shop"));
  const deploy = (version: number) => {
    writeFileSync(file, composeFile(version));
    return first.skep(["compose", "-f", file, "up", "--wait"]);
  };
  const inTask = (service: string, line: string) => first.skep(["service", "exec", service, ...line.split(" ")]);
  const get = (path: string) =>
    first.exec(["curl", "-s", "-m", "10", "-H", "Host: shop.test", `http://${first.address}/cgi-bin/${path}`], {
      mayFail: true,
    });
  const browse = async (minutes: number) => {
    for (const endMs = Date.now() + minutes * 60_000; Date.now() < endMs; await sleep(1_000)) await get("page");
  };

  await startSwarm(hosts, { managers: 3 });
  await deploy(1);
  await browse(1.5);
  await get("order/4710");
  const orderAt = new Date();
  await get(`order/${failedOrder}`);

  const slowFrom = new Date();
  await inTask("shop_web", "touch /tmp/slow");
  await inTask("shop_worker", "touch /tmp/leak");
  const leak = endOfLeak(first);
  await browse(slowMinutes);
  await inTask("shop_web", "rm /tmp/slow");
  const slowUntil = new Date();
  // The usage is kept by the minute, and one minute must have only fast requests.
  await browse(1.25);
  const oomAt = await leak;

  for (let version = 2; version <= deploys + 1; version++) await deploy(version);

  const leader = await leaderOf(hosts, first);
  const other = hosts.all.find((host) => host !== leader) ?? first;
  const killedAt = new Date();
  await leader.killDaemon();
  await vi.waitFor(async () => expect((await leaderOf(hosts, other)).name).not.toBe(leader.name), patiently);
  await sleep(30_000);
  await leader.startDaemon();
  await browse(0.5);

  const offAt = new Date();
  await Promise.all(hosts.all.map((host) => host.shutDown("power cut")));
  await sleep(60_000);
  await Promise.all(hosts.all.map(boot));
  const onAt = new Date();
  for (const service of ["shop_web", "shop_worker"]) await untilRunning(hosts, service, 1, patiently.timeout);
  await browse(0.5);
  return { orderAt, slowFrom, slowUntil, oomAt, killedAt, killed: leader.name, offAt, onAt };
}

/** Resolves with the time at which the kernel's kill was noticed, and ends the leak in the restarted container. */
async function endOfLeak(manager: Host): Promise<Date> {
  const errors = async () => (await manager.skep(["service", "ps", "--format", "{{.Error}}", "shop_worker"])).stdout;
  await vi.waitFor(async () => expect(await errors()).toMatch(/137/), { timeout: 400_000, interval: 10_000 });
  const at = new Date();
  await vi.waitFor(() => manager.skep(["service", "exec", "shop_worker", "rm", "-f", "/tmp/leak"]), patiently);
  return at;
}

async function boot(host: Host): Promise<void> {
  await host.powerOn();
  await host.startEngine();
  await host.startDaemon();
}
