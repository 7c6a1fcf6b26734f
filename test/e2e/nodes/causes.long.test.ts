// A host's problems name their real causes: what has filled a disk, what has ended a task, and an engine's old code.

import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { systemClock } from "../../../src/base/host/index.ts";
import { DockerEngine } from "../../../src/engine/index.ts";
import { chooseEngine } from "../../support/engines.ts";
import { needs } from "../../support/programs.ts";
import { asRoot, busybox, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { setHeartbeat, startSwarm } from "../support/swarm.ts";

const timeout = 240_000;
const slowly = { timeout: 120_000, interval: 2_000 };
let hosts: Hosts;
let host: Host;

const sh = async (script: string) => (await host.exec(["sh", "-c", script])).stdout.trim();
const skep = async (line: string, ...more: string[]) => (await host.skep([...line.split(" "), ...more])).stdout;
const create = (options: string, script: string) =>
  skep(
    `service create -d --no-resolve-image --stop-signal KILL --restart-condition none ${options} busybox sh -c`,
    script,
  );
const status = async () => (await host.skep(["system", "status"], { mayFail: true })).stdout.replace(/\s+/g, " ");
const flags = ["--metrics-addr", "127.0.0.1:9323"];
const metrics = () => sh("curl -sm10 --noproxy '*' http://127.0.0.1:9323/metrics; true");
const disk = () => join(host.directory, "small");
const program = () => join(host.directory, "dockerd");

onRealHosts(...needs(["haproxy"], "the cause", { timeout }), () => {
  beforeAll(async () => {
    hosts = await startHosts(1, { images: [] });
    host = hosts.host(1);
    await host.engine.stop();
    await sh(`mkdir ${disk()} && mount -t tmpfs -o size=100m tmpfs ${disk()}`);
    // The engine runs from a copy, which a test can replace.
    await sh(`cp "$(PATH=${chooseEngine().env["PATH"] ?? "$PATH"} command -v dockerd)" ${program()}`);
    const fromCopy = `a=$1; shift; while [ "$1" != dockerd ]; do a="$a $1"; shift; done; shift; exec $a ${program()} "$@"`;
    await host.engine.start(["--data-root", disk()], ["sh", "-c", fromCopy, "-"]);
    await host.importImage(asRoot(busybox));
    await startSwarm(hosts, { flags });
    await setHeartbeat(host, "10s");
  }, timeout);
  afterAll(() => hosts?.end());

  // https://github.com/aws/amazon-ecs-agent/issues/2467
  test("of a crash is an OOM kill only if that came just before it", async () => {
    await create("--name late --limit-memory 16M", "tail /dev/zero; sleep 15; exit 3");
    await create("--name soon --limit-memory 16M", "tail /dev/zero; exit 3");
    await expect
      .poll(
        async () => (await skep("service ps --no-trunc late soon --format", "{{.Name}} {{.Error}}")).trim().split("\n"),
        slowly,
      )
      .toEqual(['late.1 "task: non-zero exit (3)"', 'soon.1 "task: non-zero exit (3): OOM killed"']);
    await skep("service rm late soon");
  });

  test("of a full disk is a container or a stranger's file, and no outage of a site that works", async () => {
    const site = "--name crm --mount src=crm_rows,dst=/data --http http://crm.test:8080";
    await create(site, "head -c 5m /dev/zero > /data/rows; echo ok > /data/index.html; httpd -f -p 8080 -h /data");
    await expect.poll(() => skep("site ls --format {{.State}}"), slowly).toBe("ready\n");
    // https://github.com/docker/cli/issues/2715
    await create("--name loud", "head -c 12m /dev/zero | tr '\\0' a; sleep 1d");
    await expect.poll(() => sh(`du -ms ${disk()}/containers`).then(Number.parseFloat), slowly).toBeGreaterThan(12);
    await create("--name shop", "cat /dev/zero > /big; sleep 1d");
    await expect
      .poll(status, slowly)
      .toMatch(
        /is full\..* Largest users: container files of shop \(\d\d MiB\), logs of loud \(12 MiB\), volume crm_rows \(5 MiB\)\. Unexplained: [\d.]+ (B|KiB|MiB).*docker diff shop\.1/,
      );
    console.log(await status());
    const engine = new DockerEngine(
      { address: { kind: "unix", path: host.engine.socketPath } },
      { clock: systemClock },
    );
    expect((await engine.imageSizes(AbortSignal.timeout(timeout))).imagesMin).toBeGreaterThan(2 ** 20);
    expect(await sh("curl -sm10 --noproxy '*' -H 'Host: crm.test' http://127.0.0.1/")).toBe("ok");
    expect(await skep("site ls --format {{.State}}")).toBe("ready\n");
    expect(await skep("system history")).not.toContain("is not working");
    await sh(`mount -o remount,size=400m ${disk()}; cat /dev/zero > ${disk()}/filler; true`);
    await host.killDaemon();
    await host.startDaemon({ extra: flags });
    await expect.poll(status, slowly).toMatch(/Unexplained: 3\d\d MiB\. Largest users: container files of shop/);
    await sh(`rm ${disk()}/filler`);
  });

  test("of a needed reboot can be an engine whose program an update has replaced", async () => {
    const needsReboot = async () => /^skep_node_reboot_required_timestamp_seconds\{/m.test(await metrics());
    expect(await needsReboot()).toBe(false);
    await sh(`touch ${program()}.new && mv ${program()}.new ${program()}`);
    await host.killDaemon();
    await host.startDaemon({ extra: flags });
    await expect.poll(needsReboot, slowly).toBe(true);
  });
});
