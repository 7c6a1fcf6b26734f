// Pools under crashes and on a small disk.

import { resolve } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { busybox, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject, startOwnSwarm } from "../support/pooled-project.ts";
import { cgroupOf } from "../support/run-directory.ts";
import { Systemd } from "../support/systemd.ts";

onRealHosts(...needs(["btrfs", "rsync", "mkfs.ext4", "systemd"], "pools with faults", { timeout: 480_000 }), () => {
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

  test.concurrent("a move goes on after the daemon, the engine or the host has died", async () => {
    const shop = new PooledProject(hosts.host(1), "shop");
    const deaths: Record<string, (host: Host) => Promise<unknown>> = {
      daemon: (host) => host.killDaemon().then(() => host.startDaemon()),
      engine: (host) => host.killEngine().then(() => host.startEngine()),
      async host(host) {
        await host.shutDown("power cut");
        await host.powerOn();
        await PooledProject.mountSrv(host);
        await host.startEngine();
        await host.startDaemon();
      },
    };
    await shop.up("off", { restart: "always" });
    await shop.sh(`cd ${shop.volumePath}; head -c 70M /dev/urandom > big; md5sum big > /srv/shop/sums`);
    // The volume moves after the directory, so the group is half moved when its manifest shows this.
    const rounds = [
      ["host", "local", `grep -qs '"entering"' ${shop.pool}/pool.json`],
      ["daemon", "off", `grep -qs '"copying"' ${shop.pool}/pool.json`],
      ["engine", "local", `[ -e ${shop.pool}/mnt/live/shop_rows/tree/big ]`],
      ["host", "off", `[ -e ${shop.volumePath}.skep-pool/tree/big ]`],
    ] as const;
    for (const [victim, label, moment] of rounds) {
      const count = await shop.count();
      await shop.write(label, { restart: "always" });
      await shop.skep("compose up -d");
      await shop.sh(`until ${moment}; do sleep 0.01; done`);
      await deaths[victim]?.(shop.host);
      await shop.until(
        `the data has moved after the ${victim} died`,
        async () => (await shop.links()) === (label === "off" ? 0 : 2),
      );
      expect(await shop.count()).toBeGreaterThan(count);
      await shop.sh(`cd ${shop.volumePath}; md5sum -c /srv/shop/sums`);
    }
  });

  test.concurrent("a pool grows with its data, and gives up its restore points when the disk is full", async () => {
    const shop = new PooledProject(hosts.host(2), "full");
    const dataDirectory = shop.host.daemon.dataDirectory;
    const doctor = await shop.host.skep(["doctor", "--snapshots", "--data-dir", dataDirectory], {
      mayFail: true,
      timeoutMs: 200_000,
    });
    expect(doctor.stdout).toMatch(/snapshots +ok +a commit takes [\d.]+ ms in a pool/);
    await shop.up("local");
    await shop.untilPooled();
    const write = (name: string, times: number) =>
      shop.sh(
        `for n in $(seq 0 ${times - 1}); do dd if=/dev/zero of=${shop.volumePath}/${name} bs=10M count=1 seek=$n conv=notrunc status=none; sleep 0.1; done`,
      );
    await write("a", 50);
    const points = () => shop.sh(`ls ${shop.pool}/mnt/points/*/full_rows/data/a 2>/dev/null | wc -l`);
    await shop.until("a restore point has the file", async () => (await points()) !== "0");
    await shop.sh(`fstrim ${shop.pool}/mnt || :; rm ${shop.volumePath}/a`);
    // Both files together do not fit.
    await write("b", 70);
    expect(await shop.sh(`ls ${shop.pool}/mnt/points/*/full_rows/data/a 2>/dev/null || :`)).toBe("");
    const [length = 0, allocated = 0] = (await shop.sh(`stat -c '%s %b' ${shop.pool}/pool.img`)).split(" ").map(Number);
    expect(allocated * 512).toBeGreaterThanOrEqual(length);
    await shop.count();

    await write("c", 15);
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
});
