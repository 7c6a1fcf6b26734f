// A project with `skep.snapshots=standby` on the manager h1, whose standby is the worker h2.

import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { newPage, startBrowser, startUi } from "../support/browser.ts";
import { busybox, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject, startOwnSwarm } from "../support/pooled-project.ts";
import { join } from "../support/swarm.ts";

onRealHosts(...needs(["btrfs", "rsync", "git", "setfattr"], "standby", { timeout: 240_000 }), () => {
  let hosts: Hosts;
  let shop: PooledProject;
  let standby: PooledProject;
  const snapshots = () => `${standby.pool}@*/mnt/standby/snapshots`;
  const index = async () =>
    JSON.parse(await standby.sh(`cat ${standby.pool}@*/standby.json`)) as {
      snapshots: { epoch: number; sequence: number; heldUntilMs?: number }[];
    };
  /** Runs a script in the newest snapshot that the standby lists. */
  const inCopy = async (script: string) => {
    const { epoch, sequence } = (await index()).snapshots.at(-1) ?? {};
    return standby.sh(`cd ${snapshots()}/${epoch}-${sequence}; ${script}`);
  };
  const untilCopied = (script: string) => shop.until(script, () => inCopy(`${script} && echo yes`));
  const problems = async () =>
    (await shop.host.skep(["system", "status", "--format", "json"], { mayFail: true })).stdout.match(
      /(?<="Message": ?")[^"]*(its|no) standby[^"]*/g,
    );

  beforeAll(async () => {
    hosts = await startHosts(2, { images: [busybox] });
    for (const host of hosts.all) await PooledProject.mountSrv(host);
    await Promise.all([startOwnSwarm(hosts.host(1)), hosts.host(2).startDaemon()]);
    await join(hosts.host(2), hosts.host(1), "worker");
    shop = new PooledProject(hosts.host(1), "shop");
    standby = new PooledProject(hosts.host(2), "shop");
    await shop.skep("swarm update --dispatcher-heartbeat 30s");
    await shop.skep("node update --availability pause h2");
    await shop.sh("echo conf-of-the-shop > app.conf; git init -q; git add app.conf");
    await shop.up("standby", { volumes: ["rows:/d", "./files:/www", "./app.conf:/app.conf:ro"] });
    await shop.skep("node update --availability active h2");
  });
  afterAll(() => hosts?.end());

  test("each copy is one instant of all members, with the files' attributes", async () => {
    await shop.until(
      "the standby is current",
      async () => (await shop.skep("volume ls --format {{.Standby}}")).match(/h2, \d+ seconds? old/g)?.length === 2,
    );
    await shop.sh(`cd ${shop.volumePath}; head -c 300M /dev/urandom > big; ln big hard; ln -s /etc soft; mkfifo fifo
      setfattr -n user.a -v b big; setfacl -m u:33:r big; truncate -s 50M holes; touch $'\\xe9'; mknod null c 1 3
      cp --reflink big twin; chown 70:70 twin; chmod 4750 twin; mkdir -p a/b; touch done`);
    await untilCopied("test -e shop_rows/data/done");
    await shop.sh(`cd ${shop.volumePath}; mv a/b b; mv a b/a; cp --reflink big triplet; echo 1 >> twin; touch done2`);
    await untilCopied("test -e shop_rows/data/done2");
    const describe =
      "md5sum big twin triplet; getfattr -d -m - big; ls -bR; stat -c '%n %a %u %h %Y %s' big fifo twin null holes";
    expect(await inCopy(`cd shop_rows/data; ${describe}`)).toBe(await shop.sh(`cd ${shop.volumePath}/; ${describe}`));
    // The task writes each number to the directory first.
    const numbers = await inCopy("tail -n 1 shop_rows/data/log; cat _srv-shop-files-*/data/last");
    const [row = 0, file = 0] = numbers.split("\n").map(Number);
    expect([0, 1]).toContain(file - row);
    await expect(standby.sh(`setpriv --reuid 70 --regid 70 --clear-groups ls ${snapshots()}`)).rejects.toThrow(
      "denied",
    );
    expect(await problems()).toBeNull();
  });

  test(...needs(["chromium"], "`skep ui` shows the standby, and keeps its age current"), async () => {
    await using browser = await startBrowser();
    const ui = startUi(shop.host.daemon.socketPath);
    onTestFinished(async () => {
      await ui.stop();
    });
    const { page, errors } = await newPage(browser);
    await page.goto(await ui.nextAddress());
    await page.getByRole("link", { name: /^Volumes/ }).click();
    const ages = new Set<string>();
    await shop.until("the page has shown two ages", async () => {
      const age = /h2, \d+ seconds? old/.exec(await page.locator("body").innerText())?.[0];
      return age !== undefined && ages.add(age).size > 1;
    });
    expect(errors).toEqual([]);
  });

  test("the standby has the project's files, and its image survives a prune", async () => {
    await shop.until("the image is protected", () =>
      standby.host.docker(["ps", "-aq"], { to: "engine" }).then(({ stdout }) => stdout),
    );
    await standby.host.docker(["image", "prune", "-af"], { to: "engine" });
    expect((await standby.host.docker(["images", "-q"], { to: "engine" })).stdout).not.toBe("");
    await shop.until("the files are there", () =>
      standby.sh(`find ${standby.host.daemon.dataDirectory} -type f -exec grep -lx conf-of-the-shop {} +`),
    );
  });

  test("a standby that loses power in a stream blocks no write, is a problem, and goes on from its last copy", async () => {
    const container = await shop.containerId();
    await shop.sh(`head -c 300M /dev/urandom > ${shop.volumePath}/more`);
    await standby.sh(
      `for i in $(seq 3000); do ls ${snapshots()}/*/shop_rows/data/more && exit; sleep 0.01; done 2>/dev/null`,
    );
    await standby.host.shutDown("power cut");
    await shop.until("there is a problem", async () => (await problems())?.length === 1);
    await shop.count();
    await standby.host.powerOn();
    await PooledProject.mountSrv(standby.host);
    await standby.host.startEngine();
    await standby.host.startDaemon();
    await untilCopied("test -e shop_rows/data/done2");
    await untilCopied(
      `test "$(md5sum < shop_rows/data/more)" = "${await shop.sh(`md5sum < ${shop.volumePath}/more`)}"`,
    );
    await shop.until("the problem is gone", async () => (await problems()) === null);
    expect(await shop.containerId()).toBe(container);
  });

  test("an emptied volume expires no earlier snapshot, and an idle pool takes none", async () => {
    await shop.skep("compose stop");
    await shop.sh(`rm -r ${shop.volumePath}/*`);
    const held = await shop.until("a snapshot is held", async () =>
      (await index()).snapshots.find((each) => each.heldUntilMs),
    );
    await standby.sh(`test -s ${snapshots()}/${held.epoch}-${held.sequence}/shop_rows/data/log`);
    // Neither change writes any data.
    for (const name of ["one", "two"]) {
      const { sequence } = (await index()).snapshots.at(-1) ?? {};
      await shop.sh("sleep 22");
      expect((await index()).snapshots.at(-1)?.sequence).toBe(sequence);
      await shop.sh(`mkdir ${shop.volumePath}/${name}`);
      await untilCopied(`test -d shop_rows/data/${name}`);
    }
  });

  test("the copy goes with the project", async () => {
    await shop.skep("compose down");
    await shop.until("the standby's pool is gone", () => standby.sh(`! ls -d ${standby.pool}@* && echo gone`));
    await shop.until("the home has no snapshots", () => shop.sh(`[ ! -e ${shop.pool}/standby.json ] && echo gone`));
    await shop.until(
      "the image is free",
      async () => (await standby.host.docker(["ps", "-aq"], { to: "engine" })).stdout === "",
    );
  });
});
