// Projects with `skep.snapshots=local`, on a manager that runs them and a worker to move to. A third
// host is a swarm of its own, which reboots and has backups.

import { resolve } from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { newPage, startBrowser, startUi } from "../support/browser.ts";
import { StorageServer } from "../support/bucket.ts";
import { busybox, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject, startOwnSwarm } from "../support/pooled-project.ts";
import { join } from "../support/swarm.ts";

onRealHosts(...needs(["btrfs", "restic", "rclone", "rsync", "git"], "pools", { timeout: 480_000 }), () => {
  let hosts: Hosts;
  const projectOf = (name: string) => new PooledProject(hosts.host(1), name);
  const pointsOf = async (project: PooledProject, volume = `${project.name}_rows`) =>
    (await project.skep(`backup snapshots ${volume} --format {{.Kind}},{{.ID}},{{.Time}}`))
      .split("\n")
      .flatMap((line) => (line.startsWith("local,") ? [line.split(",").slice(1)] : []));

  beforeAll(async () => {
    hosts = await startHosts(3, { images: [busybox] });
    for (const host of hosts.all) await PooledProject.mountSrv(host);
    await Promise.all([startOwnSwarm(hosts.host(1)), startOwnSwarm(hosts.host(3)), hosts.host(2).startDaemon()]);
    await join(hosts.host(2), hosts.host(1), "worker");
    await hosts.host(1).skep(["swarm", "update", "--dispatcher-heartbeat", "30s"]);
    await hosts.host(1).skep(["node", "update", "--availability", "pause", "h2"]);
  });
  afterAll(() => hosts?.end());

  describe.concurrent("in a swarm", () => {
    describe("on one node", () => {
      test("a new project starts in its pool, and `down -v` removes only the volume", async () => {
        const shop = projectOf("fresh");
        await shop.up("local");
        const first = await shop.until("the task runs", () => shop.containerId());
        expect(await shop.links()).toBe(2);
        await shop.untilPooled();
        expect(await shop.skep("compose up -d --wait")).not.toContain("WARNING");
        expect(await shop.until("the task is not paused", () => shop.containerId())).toBe(first);
        expect(await shop.sh(`stat -c '%s %a' ${shop.pool}/pool.img`)).toBe(`${384 * 2 ** 20} 600`);
        // Only root reaches a volume, also in a pool.
        await expect(
          shop.sh(`setpriv --reuid 1000 --regid 1000 --clear-groups ls ${shop.pool}/mnt/live/fresh_rows/data`),
        ).rejects.toThrow("denied");
        expect(await shop.skep("compose run --rm -T app head -n 1 /d/log")).toMatch(/^1$/m);
        expect(await shop.skep("volume ls")).toMatch(/RESTORE POINTS +POOL[^]*fresh_rows .* of 403MB/);

        const count = await shop.count();
        await shop.skep("compose down");
        await shop.skep("compose up -d --wait");
        expect(await shop.count()).toBeGreaterThan(count);
        await shop.skep("compose down -v");
        expect(await shop.sh(`ls ${shop.pool}/mnt/live; ls files/`)).toMatch(/^_srv-fresh-files-\w+\nlast/);
      });

      test(...needs(["chromium"], "the dashboard shows the restore points and their space"), async () => {
        const shop = projectOf("shown");
        await shop.up("local", { volumes: ["rows:/d"] });
        await shop.untilPooled(1);
        const ui = startUi(shop.host.daemon.socketPath);
        try {
          await using browser = await startBrowser();
          const { page } = await newPage(browser);
          await page.goto(await ui.nextAddress());
          await page.getByRole("link", { name: "Volumes" }).first().click();
          const row = page.getByRole("row").filter({ hasText: "shown_rows" }).filter({ hasText: "Pool:" });
          expect(await row.innerText()).toMatch(/\d+ \([\d.]+ ?\w+\), the last .*\s+Pool: .* of .* used/);
        } finally {
          await ui.stop();
        }
        await shop.skep("compose down -v");
      });

      test("an empty volume in a pool gets the owner of the directory that a later image has there", async () => {
        const shop = projectOf("owned");
        const idle = { command: ["sleep", "9999"], init: true };
        await shop.up("local", { ...idle, volumes: ["rows:/not-in-the-image"] });
        await shop.until(
          "the volume is in its pool",
          async () => (await shop.sh(`readlink ${shop.volumePath}`)) !== "",
        );
        await shop.up("local", { ...idle, volumes: ["rows:/d"] });
        await shop.skep("compose exec -T app touch /d/first");
        await shop.skep("compose down -v");
      });

      test(...needs(["mkfs.xfs"], "a pool grows on an XFS disk that has room only for the new part"), async () => {
        const shop = projectOf("xfs");
        const image = JSON.stringify(resolve("src/worker/volumes/pools/host/image.ts"));
        const script = `const pool = await import(${image}); const at = process.cwd();
          await pool.createImage(at, crypto.randomUUID(), 250 << 20); await pool.mountImage(at);
          for (const size of [300, 300, 280]) await pool.growImage(at, size << 20);`;
        const sizes = await shop.sh(`truncate -s 500M disk; mkfs.xfs -q disk; mkdir m; unshare -m sh -ec '
          mount -o loop disk m; cd m; "$0" --input-type=module -e "$1"; df -m --output=size mnt' ${process.execPath} '${script}'`);
        expect(sizes).toMatch(/\s300$/);
      });

      test("the pool goes with its last volume, which the engine's prune does not take", async () => {
        const shop = projectOf("gone");
        await shop.up("local", { volumes: ["rows:/d"] });
        await shop.untilPooled(1);
        await shop.skep("compose down");
        await shop.host.docker(["volume", "rm", "gone_rows"], { to: "engine", mayFail: true });
        expect(await shop.sh(`head -n 1 ${shop.volumePath}/log`)).toBe("1");
        await shop.host.docker(["volume", "rm", "gone_rows"], { to: "skep" });
        await shop.until("the loop device is free", async () => !(await shop.sh("losetup -l")).includes(shop.pool));
        await shop.sh(`[ ! -e ${shop.pool} ]`);
      });

      test("existing data moves in and out while its task writes, with a reader and project files", async () => {
        const shop = projectOf("old");
        await shop.sh("mkdir files; echo 1 > files/install.php; echo 1 > files/index.php; git init -q; git add files");
        const reader = { image: busybox.name, command: ["sleep", "9999"], init: true, volumes: ["rows:/d:ro"] };
        await shop.up("off", {}, { reader });
        await shop.sh(`cd ${shop.volumePath}; head -c 90M /dev/urandom > big; ln big hard; ln -s big soft; mkfifo fifo
        setfattr -n user.a -v b big; setfacl -m u:33:r big; truncate -s 50M holes; touch $'\\xe9'`);
        const describe = () =>
          shop.sh(
            `cd ${shop.volumePath}/; md5sum big; getfattr -d -m - big; ls -b; stat -c '%n %a %u %h %Y' big fifo; stat -c '%a %u' .`,
          );
        const before = await describe();

        await shop.write("local", {}, { reader });
        expect(await shop.skep("compose up -d", true)).toMatch(
          /files existed before old_app mounted it[^]*skep.data=pin/,
        );
        expect(
          await shop.up("local", { deploy: { labels: { "skep.snapshots": "local", "skep.data": "pin" } } }, { reader }),
        ).toMatch(/old_rows moves into a pool/);
        await shop.untilPooled();
        expect([await shop.links(), await describe()]).toEqual([2, before]);
        const count = await shop.count();
        expect(Number(await shop.skep("compose exec -T reader tail -n 1 /d/log"))).toBeGreaterThanOrEqual(count);
        const pooled = await shop.containerId();
        await shop.skep("compose up -d --wait");
        expect(await shop.containerId()).toBe(pooled);

        await shop.up("off", {}, { reader });
        await shop.until("the pool has no files", async () => (await shop.sh(`ls ${shop.pool}/mnt/live`)) === "");
        expect([await shop.links(), await describe()]).toEqual([0, before]);
        await shop.count();
        expect(await shop.sh(`ls . files ${shop.volumePath}/..`)).not.toContain("skep-pool");
        await shop.skep("compose down");
      });

      test("a restore point brings back a file, a copy, and the whole volume", async () => {
        const shop = projectOf("undo");
        await shop.up("local");
        await shop.untilPooled();
        await shop.sh(
          `cd ${shop.volumePath}; mkdir -p a/b; echo kept > a/b/f; echo other > a/g; ln -s /etc a/l; chmod 640 a/b/f`,
        );
        const known = (await pointsOf(shop)).length;
        const [id, time] = await shop.until("a minute has passed", async () => (await pointsOf(shop))[known]);
        await shop.sh(`rm -r ${shop.volumePath}/a`);

        expect(await shop.skep(`backup files undo_rows a --snapshot ${id}`)).toMatch(/b[^]*g[^]*l/);
        expect(await shop.skep(`backup files undo_rows a/l/passwd --snapshot ${id} -o /srv/undo/no`, true)).toMatch(
          /symlink/,
        );
        await shop.skep(`backup files undo_rows a --at ${time} -o /srv/undo/got`);
        await shop.skep(`backup files undo_rows / --at ${time} -o /srv/undo/all`);
        expect(await shop.sh("cat got/b/f all/a/g")).toBe("kept\nother");
        await shop.skep(`backup restore undo_rows a/b/f --at ${time}`);
        expect(await shop.sh(`cd ${shop.volumePath}; ls a; stat -c %a a/b/f`)).toBe("b\n640");
        await shop.skep(`backup restore undo_rows --at ${time} --as undo_copy`);
        const copy = shop.volumePath.replace("undo_rows", "undo_copy");
        expect(await shop.sh(`cat ${copy}/a/g`)).toBe("other");

        expect(await shop.skep("backup restore --yes undo_rows", true)).toMatch(/choose one with --at/);
        expect(await shop.skep(`backup restore --yes --overwrite undo_rows --at ${time}`, true)).toMatch(/--overwrite/);
        await shop.sh(`echo later | tee files/later ${shop.volumePath}/later`);
        await shop.skep(`backup restore --yes undo_rows --at ${time}`);
        await shop.skep(`backup restore --yes /srv/undo/files --at ${time}`);
        expect(await shop.sh(`ls files/ ${shop.volumePath}/; cat ${shop.volumePath}/a/g`)).not.toContain("later");
        await shop.count();
        const asides = `files.skep-aside-* ${shop.volumePath.replace("/_data", ".skep-aside-*/_data")}`;
        await shop.until("the replaced files have left the pool", () =>
          shop.sh(`[ $(find ${asides} -maxdepth 0 -type d | wc -l) = 2 ] && echo out`),
        );
        expect(await shop.sh(`find ${asides} -name later | xargs cat`)).toBe("later\nlater");
        await shop.skep("compose down");
      });

      test("a rollback brings back the data from before a migration, and a second one undoes that", async () => {
        const shop = projectOf("release");
        const withStep = (script: string) => ({ pre_start: [{ command: ["sh", "-c", script] }] });
        const read = () => shop.sh(`cat ${shop.volumePath}/price files/price`);
        await shop.up("local", withStep("echo 7 | tee /d/price /www/price"));
        await shop.untilPooled();
        const before = await shop.count();
        expect(await shop.up("local", withStep("echo 0 | tee /d/price /www/price"))).toMatch(/Took a restore point/);
        expect(await read()).toBe("0\n0");
        expect(await shop.skep("backup snapshots release")).toMatch(/local +h1 +1 +release_rows/);

        const output = await shop.skep("stack rollback --data --yes release");
        expect(output).toContain("Stack release converged");
        expect([await read(), await shop.links(), (await shop.count()) > before]).toEqual(["7\n7", 2, true]);
        await shop.skep(`${/run: skep (.*)/.exec(output)?.[1]} --yes`);
        expect(await read()).toBe("0\n0");
        await shop.count();
        await shop.skep("compose down");
      });

      test("a bad release that drops the label is undone with its data", async () => {
        const shop = projectOf("dropped");
        const withStep = (price: number) => ({
          volumes: ["rows:/d"],
          pre_start: [{ command: ["sh", "-c", `echo ${price} > /d/price`] }],
        });
        const isLink = async () => (await shop.sh(`find ${shop.volumePath} -maxdepth 0 -type l`)) !== "";
        const inspect = async () =>
          JSON.parse((await shop.host.skep(["volume", "inspect", "dropped_rows"])).stdout)[0].Copies[0].Pool;
        await shop.up("local", withStep(7));
        await shop.untilPooled(1);
        await shop.sh(`head -c 30M /dev/urandom > ${shop.volumePath}/big`);
        expect(await shop.up("off", withStep(0))).toMatch(/dropped_rows moves out of its pool.*after 7 days/);
        await shop.until("the data has moved out", async () => (await inspect()).KeptUntil);
        expect([await isLink(), await shop.sh(`cat ${shop.volumePath}/price`)]).toEqual([false, "0"]);
        expect((await inspect()).PointsSize).toBeGreaterThanOrEqual(30 * 2 ** 20);
        expect(await shop.skep("volume ls")).toMatch(
          /dropped_rows .* \d+ \(3\d\.?\d*MB\) +moved out; 403MB kept until/,
        );

        await shop.skep("stack rollback --data --yes dropped");
        expect(await shop.sh(`cat ${shop.volumePath}/price`)).toBe("7");
        await shop.until("the data is in its pool again", isLink);
        await shop.count();
        await shop.up("off", withStep(7));
        await shop.until("the data has moved out again", async () => (await inspect()).KeptUntil);
        await shop.skep("compose down -v");
        await shop.sh(`[ ! -e ${shop.pool} ]`);
      });

      test("a preview has a pool of its own, which goes when it expires", async () => {
        const shop = projectOf("preview");
        await shop.write("local", { volumes: ["rows:/d"] });
        const deploy = (time: string) => shop.skep(`compose up -d --wait --expires ${time}`);
        await deploy("1h");
        await shop.untilPooled(1);
        await shop.count();
        await deploy("5s");
        await shop.until("the pool is gone", () => shop.sh(`[ ! -e ${shop.pool} ] && echo gone`));
        expect(await shop.skep("volume ls")).not.toContain("preview_rows");
      });

      test("no container, prune or emptied volume changes a restore point", async () => {
        const shop = projectOf("still");
        const { host } = shop;
        await shop.up("local", { volumes: ["rows:/d"] });
        await shop.untilPooled(1);
        const point = await shop.sh(`ls -d ${shop.pool}/mnt/points/0* | tail -n 1`);
        const describe = () => shop.sh(`cd ${point}; find . -printf '%p %m %U %s %T@\\n' -type f -exec md5sum {} +`);
        const before = await describe();
        await shop.skep("compose down");
        const asRoot = (script: string) =>
          `run --rm -u 0 -v still_rows:/d ${busybox.name} sh -c`.split(" ").concat(script);
        const empty = asRoot("rm -rf /d/*");
        const commands = [
          asRoot("echo other > /d/log; chmod 0 /d/log; chown 5 /d /d/log"),
          asRoot("dd if=/dev/zero of=/d/log bs=1 count=2 conv=notrunc"),
          empty,
          ["volume", "prune", "--all", "--force", "--filter", "label=com.docker.stack.namespace=still"],
          ["volume", "rm", "--force", "still_rows"],
        ];
        const [sequence = []] = await fc.sample(fc.shuffledSubarray(commands, { minLength: commands.length }), 1);
        // A write may follow the deletion, so the volume is emptied again at the end.
        for (const command of [...sequence, empty]) {
          await host.docker(command, { to: "engine", mayFail: command[0] === "volume" });
          expect(await describe(), sequence.join("\n")).toBe(before);
        }
        const newest = `$(ls -d ${shop.pool}/mnt/points/0* | tail -n 1)/still_rows/data`;
        await shop.until("a restore point shows the emptied volume", async () => !(await shop.sh(`ls ${newest}`)));
        expect(await describe()).toBe(before);
      });

      test("what a pool cannot hold is refused before any change", async () => {
        const shop = projectOf("odd");
        await shop.write("local", { volumes: ["./files:/www", "./files/uploads:/d"] });
        expect(await shop.skep("compose up -d", true)).toMatch(/would not see the files of \/srv\/odd\/files\/uploads/);
        await shop.write("local", { volumes: [".:/www"] });
        expect(await shop.skep("compose up -d", true)).toMatch(/contains compose.yaml/);
        await shop.sh("mkdir disk; mount -t tmpfs tmpfs disk");
        await shop.write("local", { volumes: ["./disk:/www"] });
        expect(await shop.skep("compose up -d", true)).toMatch(/is a mount point/);
        expect(await shop.skep("service ls")).not.toContain("odd_");
      });
    });

    test("the data moves to another node's pool, and back", { concurrent: false }, async () => {
      const shop = projectOf("moved");
      const there = new PooledProject(hosts.host(2), "moved");
      await shop.up("local");
      await shop.untilPooled();
      const count = await shop.count();
      await shop.skep("node update --availability active h2");
      await shop.skep("volume move /srv/moved/files h2");
      expect(await there.count()).toBeGreaterThan(count);
      await shop.untilPooled();
      expect(await there.links()).toBe(2);
      await shop.skep("node update --availability drain --move-directories h2");
      await shop.until("the task is back", () => shop.containerId());
      await shop.untilPooled();
      expect([await shop.links(), (await shop.count()) > count]).toEqual([2, true]);
      await shop.skep("volume prune --force");
      await there.until("the old node has no pool", () => there.sh(`[ ! -e ${there.pool} ] && echo gone`));
      await shop.skep("node update --availability pause h2");
      await shop.skep("compose down");
    });
  });

  describe.concurrent("on a single server", () => {
    test("no container starts without the pool, and lost links return", { concurrent: false }, async () => {
      const shop = new PooledProject(hosts.host(3), "boot");
      const { host } = shop;
      await shop.up("local", { restart: "always" });
      await shop.untilPooled();
      const count = await shop.count();
      const id = (await shop.containerId()) ?? "";
      await host.shutDown("power cut");
      await host.powerOn();
      await PooledProject.mountSrv(host);
      await host.startEngine();
      expect((await host.docker(["start", id], { to: "engine", mayFail: true })).code).toBe(1);

      // As the guide says.
      await shop.sh(
        `mkdir out; mount -o loop,ro ${shop.pool}/pool.img out; cp -a out/live/boot_rows/data rescued; umount out`,
      );
      expect(Number(await shop.sh("tail -n 1 rescued/log"))).toBeGreaterThanOrEqual(count);

      await host.docker(["rm", id], { to: "engine" });
      await host.docker(["volume", "rm", "boot_rows"], { to: "engine" });
      await shop.sh(`rm files; mv ${shop.pool}/pool.img ${shop.pool}/away.img`);
      await host.startDaemon();
      await shop.until("the fault is a problem", async () => {
        const { stdout } = await host.skep(["system", "status"], { mayFail: true });
        return /boot_rows[^]*cannot be mounted/.test(stdout);
      });
      expect([await shop.containerId(), await shop.sh("ls")]).toEqual([undefined, "compose.yaml\nout\nrescued"]);

      await shop.sh(`mv ${shop.pool}/away.img ${shop.pool}/pool.img`);
      expect(await shop.count()).toBeGreaterThan(count);
      expect(await shop.links()).toBe(2);
    });

    test("a backup reads a snapshot, and a restore from the target stays in the pool", {
      concurrent: false,
    }, async () => {
      const shop = new PooledProject(hosts.host(3), "boot");
      await shop.sh(`head -c 40M /dev/urandom > ${shop.volumePath}/big`);
      const server = await StorageServer.start(hosts);
      const target = await server.startRest();
      await shop.skep(`backup init ${target.url} --env-file ${target.envFile} --recovery-key-file /srv/key`);
      await shop.sh(`cd ${shop.volumePath}; mkdir d{1..300}; for each in d*; do echo $each > $each/f; done`);
      await shop.skep("backup run boot_rows");
      await shop.sh(`cd ${shop.volumePath}; echo new > small; md5sum big small > /srv/boot/sums`);
      await shop.skep("backup run boot_rows");
      const key = await shop.sh("cat /srv/key");
      const { stdout } = await server.restic(target, "volume-boot_rows", key, ["snapshots", "--json"]);
      expect(JSON.parse(stdout).at(-1).summary).toMatchObject({ files_new: 1, dirs_unmodified: 300 });
      expect(await shop.sh(`ls ${shop.pool}/mnt/points`)).toMatch(/_backup_/);
      // A snapshot would have it as an empty directory.
      await shop.sh(`btrfs -q subvolume create ${shop.volumePath}/nested`);
      expect(await shop.skep("backup run boot_rows", true)).toMatch(/contains the Btrfs subvolume/);
      await shop.sh(`rm -r ${shop.volumePath}/{big,small,nested} files/last`);
      await shop.skep("backup restore --yes boot_rows");
      await shop.skep("backup restore --yes /srv/boot/files");
      await shop.sh(`cd ${shop.volumePath}; md5sum -c /srv/boot/sums`);
      expect(await shop.links()).toBe(2);
      await shop.count();
      await shop.skep("compose down");
    });
  });
});
