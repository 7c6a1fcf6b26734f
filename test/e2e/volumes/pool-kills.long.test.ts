// Kills the daemon, the engine or the whole host in the middle of a move, a growth and a restore, while a task counts.
// pool-faults.long.test.ts interrupts a pool before each single change, without a daemon.

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { busybox, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject, startOwnSwarm } from "../support/pooled-project.ts";

const app = { restart: "always", volumes: ["rows:/d"], stop_signal: "SIGKILL" };

/** Each ends with a running host. `release` lets a daemon that has survived go on. */
const deaths: Record<string, (host: Host, release: () => unknown) => Promise<unknown>> = {
  async daemon(host, release) {
    await host.killDaemon();
    await release();
    await host.startDaemon();
  },
  async engine(host, release) {
    await host.killEngine();
    await release();
    await host.startEngine();
  },
  async host(host) {
    await host.shutDown("power cut");
    await host.powerOn();
    await PooledProject.mountSrv(host);
    await host.startEngine();
    await host.startDaemon();
  },
};

onRealHosts(...needs(["btrfs", "rsync"], "kills of a host with a pool", { timeout: 600_000 }), () => {
  let hosts: Hosts;
  beforeAll(async () => {
    hosts = await startHosts(3, { images: [busybox] });
    for (const host of hosts.all) await PooledProject.mountSrv(host);
    await Promise.all(hosts.all.map(startOwnSwarm));
  });
  afterAll(() => hosts?.end());

  describe.concurrent.each(Object.keys(deaths).map((victim, at) => [victim, at + 1] as const))(
    "no file is lost if the %s dies",
    (victim, number) => {
      let shop: PooledProject;
      let count = 0;
      const inTurn = { concurrent: false };
      const isLink = async () => (await shop.sh(`find ${shop.volumePath} -maxdepth 0 -type l`)) !== "";

      async function dieAndRecover(release: () => unknown, isDone: () => Promise<unknown>): Promise<void> {
        await deaths[victim]?.(shop.host, release);
        await shop.until(`the work is done after the ${victim} died`, isDone);
        const before = count;
        count = await shop.count();
        expect(count).toBeGreaterThan(before);
        await shop.sh(`cd ${shop.volumePath}; md5sum -c /srv/shop/sums`);
        // A task that two deaths of the engine follow closely is held back as their cause.
        if (victim === "engine") await shop.skep("service update -q --force shop_app");
      }

      /** Stops the daemon as soon as the condition holds, so that the death comes at that moment. */
      async function dieWhen(condition: string, begin: () => Promise<unknown>, isDone: () => Promise<unknown>) {
        const { pid } = shop.host.daemon;
        if (pid === undefined) throw new Error("the daemon is not running");
        const stop = () => process.kill(pid, "SIGSTOP");
        await Promise.all([shop.sh(`until ${condition}; do sleep 0.02; done`).then(stop), begin()]);
        await dieAndRecover(() => victim === "engine" && process.kill(pid, "SIGCONT"), isDone);
      }

      beforeAll(async () => {
        shop = new PooledProject(hosts.host(number), "shop");
        await shop.up("off", app);
        await shop.sh(`cd ${shop.volumePath}; head -c 70M /dev/urandom > big; md5sum big > /srv/shop/sums`);
      });

      test.each([
        ["the copy into the pool", "local", "[ -e POOL/mnt/live/shop_rows/tree/big ]"],
        ["the copy out of it", "off", "[ -e VOLUME.skep-pool/tree/big ]"],
        ["the switch into it", "local", "[ -e POOL/mnt/live/shop_rows/data ]"],
        ["the switch out of it", "off", "[ ! -L VOLUME ]"],
        ["the deletion of the original", "local", "[ -L VOLUME ]"],
      ] as const)("during %s", inTurn, async (_, label, moment) => {
        await shop.write(label, app);
        const condition = moment.replace("POOL", shop.pool).replace("VOLUME", shop.volumePath);
        const isClean = () => shop.sh(`[ ! -e ${shop.volumePath}.skep-pool ] && echo clean`);
        const hasMoved = async () => (await isLink()) === (label === "local") && isClean();
        await dieWhen(condition, () => shop.skep("compose up -d"), hasMoved);
      });

      test.each([
        ["fallocate", "pool.img"],
        ["losetup", "--set-capacity"],
        ["btrfs", "resize"],
      ])("while a growth is about to run %s", inTurn, async (program, word) => {
        const sizeOf = async () => Number(await shop.sh(`df -B1 --output=size ${shop.pool}/mnt | tail -n 1`));
        const size = await sizeOf();
        // The stand-in waits until it is released, and then fails, as a killed program does.
        const standIn = `#!/bin/sh
          case "$*" in *${word}*) touch /srv/shop/reached; while [ -e /srv/shop/reached ]; do sleep 0.1; done; exit 1; esac
          exec /srv/shop/real/${program} "$@"`;
        const write = `fallocate -l 16M $(mktemp -p ${shop.volumePath}/)`;
        const path = await shop.sh(`command -v ${program}`);
        await shop.sh(`rm -f reached; mkdir -p real; cp ${path} real; cat > ${program} <<'END'\n${standIn}\nEND
          chmod +x ${program}; mount --bind ${program} ${path}
          until [ -e reached ]; do ${write}; sleep 0.1; done`);
        const release = () => shop.sh(`umount -l ${path}; rm reached`);
        // The growth may have followed a forecast, which ends with the daemon. So the writes go on.
        await dieAndRecover(release, async () => (await sizeOf()) > size || shop.sh(write).then(() => false));
        const [length, blocks] = (await shop.sh(`stat -c '%s %b' ${shop.pool}/pool.img`)).split(" ").map(Number);
        expect(Number(blocks) * 512).toBeGreaterThanOrEqual(Number(length));
      });

      test.each([
        ["the copy", "[ -e HOME/next ]"],
        ["the swap", "[ ! -e HOME/data/later ]"],
      ])("during %s of a rollback with data", inTurn, async (name, moment) => {
        const withStep = (script: string) => ({ ...app, pre_start: [{ command: ["sh", "-c", script] }] });
        await shop.up("local", withStep(`echo ${name}`));
        await shop.untilPooled(1);
        count = await shop.count();
        await shop.up("local", withStep(`echo ${name} > /d/later`));
        const condition = moment.replace("HOME", `${shop.pool}/mnt/live/shop_rows`);
        const rollBack = async () => void shop.skep("stack rollback --data --yes shop").catch(() => undefined);
        const asides = shop.volumePath.replace("/_data", ".skep-aside-*/_data");
        const isRestored = () => shop.sh(`[ ! -e ${shop.volumePath}/later ] && grep -x "${name}" ${asides}/later`);
        await dieWhen(condition, rollBack, isRestored);
      });
    },
  );
});
