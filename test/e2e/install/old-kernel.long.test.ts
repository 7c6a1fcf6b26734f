// Busy databases in a pool on Debian 12's kernel, on which a write with O_DIRECT can cause a checksum error. The emulated
// machine is too slow to check its own restore points, so it sends them to h1, which is also its manager.

import { readFileSync } from "node:fs";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { importImage } from "../support/images.ts";
import { eventually, type Hosts, startHosts } from "../support/index.ts";
import { Machine, machinePrograms } from "../support/machine.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import {
  checkPoint,
  databaseImages,
  databasePrograms,
  deployDatabases,
  hasTablesScript,
  nextPointScript,
} from "../support/pooled-databases.ts";
import { PooledProject } from "../support/pooled-project.ts";
import { scaled } from "../support/scale.ts";
import { startSsh } from "../support/sshd.ts";
import { testDeb } from "../support/tarball.ts";

const rounds = Number(process.env["SKEP_POOL_POINTS"] ?? scaled({ release: 8, soak: 100 }));
/** The points between two scrubs. */
const batch = 20;
const timeout = 1_800_000 + rounds * 60_000;
const until = (what: string, look: () => Promise<unknown>) =>
  eventually(look, { what, withinMs: 600_000, everyMs: 5_000 }).then(() => console.info(what));
const mount = "/var/lib/skep-pools/shop/mnt";

onRealHosts(
  ...needs([...machinePrograms, ...databasePrograms, "dpkg-deb"], "a pool on Debian 12's kernel", { timeout }),
  () => {
    let [hosts, shop, vm]: [Hosts, PooledProject, Machine] = [] as never;
    let release = 0;
    /** The last point that h1 has received, and the rows of the last one that it has checked. */
    let sent = "";
    let rows: readonly number[] = [0, 0, 0];
    const deploy = () => deployDatabases(shop, release++, { node: "vm", pauseSeconds: 0.3 });

    /** Checks each point while the machine takes the next. */
    async function takeAndCheck(count: number): Promise<void> {
      let checking = Promise.resolve();
      for (let round = 0; round < count; round++) {
        await deploy();
        const stream = `${shop.host.directory}/stream-${release}`;
        const send = `cd ${mount}/points; ${nextPointScript(sent)}; echo $point
          btrfs -q send ${sent && `-p ${sent}`} $point ${sent ? "" : "| gzip -1"}`;
        await vm.download(send, stream);
        const unpack = sent ? "cat" : "gunzip";
        sent = await shop.sh(`{ read point; ${unpack} | btrfs -q receive received; } < ${stream}; echo $point`);
        await checking;
        checking = check(sent, release - 1);
        checking.catch(() => undefined);
      }
      await checking;
    }

    async function check(point: string, number: number): Promise<void> {
      rows = await checkPoint(shop, `${shop.directory}/received`, point).then((counts) => {
        for (const [at, count] of counts.entries()) expect(count).toBeGreaterThanOrEqual(rows[at] ?? 0);
        return counts;
      });
      console.info(`point ${number} has ${rows.join(", ")} rows: ${point}`);
    }

    /** A scrub reads each block from the disk, and fails on a wrong checksum. */
    async function expectHealthyPool(): Promise<void> {
      const said = await vm.type(`btrfs scrub start -B ${mount}; btrfs device stats --check ${mount}; dmesg`);
      expect(said).toContain("no errors found");
      expect(said).not.toMatch(/BTRFS (warning|error|critical)|blocked for more than|oom-kill/);
      console.info("a scrub has found no error");
    }

    beforeAll(async () => {
      hosts = await startHosts(1, { images: databaseImages.slice(-1) });
      const h1 = hosts.host(1);
      shop = new PooledProject(h1, "shop");
      await PooledProject.mountSrv(h1);
      const [deb] = await Promise.all([
        testDeb(),
        startSsh(hosts).then(async (laptop) => (vm = await Machine.start(hosts, laptop, "bookworm"))),
        h1.startDaemon(),
        shop.sh("truncate -s 8G received.img; mkfs.btrfs -q received.img; mkdir received; mount received.img received"),
      ]);
      console.info(await vm.type("uname -rv"));
      await h1.skep(["swarm", "init", "--advertise-addr", h1.address, "--dispatcher-heartbeat", "60s"]);
      const token = (await shop.skep("swarm join-token -q worker")).trim();
      await vm.type("cat > skep.deb; dpkg --install skep.deb", { input: readFileSync(deb.deb) });
      for (const image of databaseImages) await importImage(vm.engine, image);
      await vm.type(`skep swarm join --token ${token} ${h1.address}:2377`);
      await until(
        "the node is ready",
        async () => (await shop.skep("node inspect -f {{.Status.State}} vm")) === "ready",
      );
      await deploy();
      await until("the databases have rows", () => vm.type(hasTablesScript(mount)));
      const pooled = async () => (await shop.skep("volume ls --format {{.Points}}")).match(/^\d/gm)?.length;
      await until("the leader knows the pool", async () => (await pooled()) === 4);
    }, timeout);

    afterEach(async ({ task }) => {
      if (task.result?.state !== "fail") return;
      const journal = vm.type("journalctl -b -u skep | grep -v stalled | tail -n 40; docker ps -a; dmesg | tail -n 20");
      console.error(shop.host.daemon.log(30), await journal.catch(String));
    }, timeout);

    afterAll(() => hosts?.end());

    test("each restore point passes the databases' own checks, and each order has its upload", async () => {
      expect(await vm.type("uname -r")).toMatch(/^6\.1\./);
      await takeAndCheck(batch / 4);
      await expectHealthyPool();
    });

    test("systemd mounts the pool at a reboot, and the databases go on with all their rows", async () => {
      const before = rows;
      await vm.shutDownForReboot();
      await vm.powerOn();
      expect(await vm.type("systemctl is-active skep-pool-shop")).toBe("active\n");
      const writes = async () => {
        const files = "*uploads*/data *lite*/data/db-wal shop_maria/data/ib_logfile0";
        return vm.type(`cd ${mount}/live; find ${files} -maxdepth 0 -newermt '5 seconds ago' | wc -l`);
      };
      await until("the databases write", async () => (await writes()) === "3\n");
      for (let left = rounds - batch / 4; left > 0; left -= batch) {
        await takeAndCheck(Math.min(left, batch));
        for (const [at, count] of rows.entries()) expect(count).toBeGreaterThan(before[at] ?? 0);
        await expectHealthyPool();
      }
    });
  },
);
