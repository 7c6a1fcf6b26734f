// Pools under crashes and on a small disk.

import { resolve } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { busybox, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject, startOwnSwarm } from "../support/pooled-project.ts";
import { cgroupOf } from "../support/run-directory.ts";
import { Systemd } from "../support/systemd.ts";

onRealHosts(
  ...needs(["btrfs", "rsync", "setfattr", "mkfs.ext4", "systemd"], "pools with faults", { timeout: 480_000 }),
  () => {
    let hosts: Hosts;
    beforeAll(async () => {
      hosts = await startHosts(2, { images: [busybox] });
      for (const host of hosts.all) await PooledProject.mountSrv(host);
      const disk = 'truncate -s 1200M "$0.img"; mkfs.ext4 -q -m 0 "$0.img"; mkdir -p "$0"; mount -o loop "$0.img" "$0"';
      await hosts.host(2).exec(["sh", "-ec", disk, `${hosts.host(2).daemon.dataDirectory}-pools`]);
      await Promise.all(hosts.all.map(startOwnSwarm));
    });
    afterAll(() => hosts?.end());

    test.concurrent("no file is lost if a move, a restore or a removal ends before any of its changes", async () => {
      const host = hosts.host(2);
      const directory = `${host.directory}/crashes`;
      await host.exec(["mkdir", directory]);
      const script = [
        process.execPath,
        resolve("test/e2e/support/pool-crashes.ts"),
        directory,
        "in",
        "out",
        "restore",
        "remove",
      ];
      const { stdout } = await host.exec(script, { timeoutMs: 460_000 });
      expect(stdout).toMatch(/^in \d\d\nout \d\d\nrestore \d+\nremove \d+\n$/);
    });

    test.concurrent("data can be removed while it moves out of its pool", async () => {
      const host = hosts.host(1);
      const script = [process.execPath, resolve("test/e2e/support/pool-removal.ts"), `${host.directory}/removal`];
      expect((await host.exec(script, { timeoutMs: 460_000 })).stdout).toBe("removed\n");
    });

    /** Writes from a task, as fast as it can. */
    const burst = (shop: PooledProject, name: string, mebibytes: number, flags = "conv=fsync") =>
      shop.skep(`compose exec -T app dd if=/dev/zero of=/d/${name} bs=1M count=${mebibytes} ${flags}`);
    const isAllocated = async ({ pool, host }: PooledProject) => {
      const [length = 0, blocks = 0] = (await host.exec(["stat", "-c", "%s %b", `${pool}/pool.img`])).stdout.split(" ");
      return Number(blocks) * 512 >= Number(length);
    };

    test.concurrent.each(["conv=fsync", "oflag=direct"])("the smallest pool takes a burst with %s", async (flags) => {
      const shop = new PooledProject(hosts.host(1), flags.slice(0, 4));
      await shop.up("local", { volumes: ["rows:/d"] });
      await shop.untilPooled(1);
      console.info(await burst(shop, "big", 1_500, flags));
      expect(await isAllocated(shop)).toBe(true);
      await shop.skep("compose down -v");
    });

    test.concurrent("metadata finds room after deleted files have left gaps", async () => {
      const shop = new PooledProject(hosts.host(1), "gaps");
      await shop.up("local", { volumes: ["rows:/d"] });
      await shop.untilPooled(1);
      // Each attribute takes a block of metadata, as half a dozen small files do.
      await shop.sh(`cd ${shop.volumePath}; for n in $(seq 100 599); do fallocate -l 1M large$n; sleep 0.005; done
      sync -f .; rm large*[1-9]; btrfs -q subvolume delete ${shop.pool}/mnt/points/0*; sync -f .
      seq 30000 | xargs touch; seq 30000 | xargs setfattr -n user.a -v $(printf %015000d 0)`);
      await shop.skep("compose down -v");
    });

    test.concurrent("a snapshot that fails is a problem", async () => {
      const shop = new PooledProject(hosts.host(1), "stuck");
      await shop.up("local", { volumes: ["rows:/d"] });
      await shop.untilPooled(1);
      await shop.sh(`chattr +i ${shop.pool}/mnt/points`);
      await shop.until("the failure is a problem", async () =>
        (await shop.host.skep(["system", "status"], { mayFail: true })).stdout.includes("stuck gets no restore points"),
      );
    });

    test.concurrent("on a full disk, restore points give way to a burst, and then the lack of space is a problem", async () => {
      const shop = new PooledProject(hosts.host(2), "full");
      const dataDirectory = shop.host.daemon.dataDirectory;
      const doctor = await shop.host.skep(["doctor", "--snapshots", "--data-dir", dataDirectory], {
        mayFail: true,
        timeoutMs: 200_000,
      });
      expect(doctor.stdout).toMatch(/snapshots +ok +a commit takes [\d.]+ ms in a pool/);
      await shop.up("local");
      await shop.untilPooled();
      await burst(shop, "a", 500);
      const pointsWithFile = () => shop.sh(`ls ${shop.pool}/mnt/points/*/full_rows/data/a 2>/dev/null || :`);
      await shop.until("a restore point has the file", pointsWithFile);
      await shop.sh(`fstrim ${shop.pool}/mnt || :; rm ${shop.volumePath}/a`);
      // Both files together do not fit.
      await burst(shop, "b", 700);
      expect([await pointsWithFile(), await isAllocated(shop)]).toEqual(["", true]);
      await shop.count();

      await burst(shop, "c", 150);
      await shop.until("the lack of space is a problem", async () =>
        (await shop.host.skep(["system", "status"], { mayFail: true })).stdout.includes("running out of space"),
      );
    });

    test.concurrent("systemd goes on mounting a pool at boot, without a daemon", async () => {
      await using own = await startHosts(1, { images: [] });
      const host = own.host(1);
      const boot = (count: number) => Systemd.startEmpty(host, cgroupOf(own.run, `systemd-${count}`));
      const path = `${host.directory}/data`;
      const enter = `
      const { HostPools, HostVolumeFiles } = await import("${resolve("src/worker/host/index.ts")}");
      const { signal } = new AbortController();
      const files = new HostVolumeFiles("${host.directory}/notes", () => Promise.reject(new Error()));
      const pools = await HostPools.open("${host.directory}/my pools", files, console);
      await pools.copy({ id: "rows", path: "${path}", pool: "shop", moveId: "m" }, signal, 1e9);
      await pools.switch("rows", async () => {}, signal);
      await pools.discard("rows", "m");`;
      await host.exec(["sh", "-ec", 'mkdir "$0"; echo kept > "$0/f"', path]);
      const entered = await (await boot(1)).run([process.execPath, "--input-type=module", "-e", enter], 200_000);
      expect(entered).toMatchObject({ code: 0 });
      await host.shutDown("power cut");
      await host.powerOn();
      const systemd = await boot(2);
      expect((await systemd.run(["sh", "-ec", '[ -L "$0" ]; cat "$0/f"', path])).stdout).toBe("kept\n");
      expect(await systemd.systemctl("show", "--value", "-p", "Before", "skep-pool-shop")).toContain("docker.service");
    });
  },
);
