// The first day on a server with 1 GB and no swap, and with a free bucket. One cgroup limits the engine, the daemon, the
// proxy, restic and the containers together. The CLI runs outside of it, as on a laptop.

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.js";
import { StorageServer, type Target } from "../support/bucket.js";
import { postgres } from "../support/databases.js";
import { sh } from "../support/firewalls.js";
import { layBusybox, layProgram } from "../support/images.js";
import { eventually, type Host, type Hosts, type Image, startHosts } from "../support/index.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { docker, soon, taskOn } from "../support/plain-containers.js";
import { cgroupOf } from "../support/run-folder.js";

const controller = "/sys/fs/cgroup/memory";
const mebibyte = 1024 * 1024;
/** What the kernel of such a server leaves. */
const limitMebibytes = 960;
/** Stands for systemd and sshd, and for the TCP buffers, which this cgroup does not count. */
const systemMebibytes = 180;

const nginx: Image = {
  name: "nginx:latest",
  changes: ['CMD ["/bin/nginx", "-e", "stderr", "-c", "/etc/nginx.conf"]'],
  recipe: "small-nginx-1",
  async fill(root) {
    await layBusybox(root);
    await layProgram(root, programPath("nginx"), "bin/nginx");
    mkdirSync(join(root, "var/lib/nginx"), { recursive: true });
    const http = "access_log off; sendfile on; server { listen 80 sndbuf=64k; root /data; }";
    const main = "daemon off; user root; pid /tmp/pid; worker_rlimit_nofile 8192; events { worker_connections 4096; }";
    writeFileSync(join(root, "etc/nginx.conf"), `${main} http { ${http} }`);
  },
};

const needed = needs(["haproxy", "nginx", "postgres", "restic", "weed", "curl"], "a server with 1 GB", {
  timeout: 900_000,
});

onRealHosts(...needed, () => {
  // The limit is written for cgroup v1.
  describe.runIf(existsSync(controller))("and no swap", () => {
    let hosts: Hosts;
    let host: Host;
    let server: StorageServer;
    let bucket: Target;
    let cgroup = "";

    const skep = (line: string, mayFail = false) => host.skep(line.split(" "), { timeoutMs: 400_000, mayFail });
    const read = (name: string) => readFileSync(join(cgroup, name), "utf8");
    /** Memory that the kernel cannot take back. The rest is the page cache. */
    const usedMebibytes = () => {
      const stat = (name: string) => Number(new RegExp(`^total_${name} (\\d+)`, "m").exec(read("memory.stat"))?.[1]);
      return Math.round((stat("rss") + stat("shmem") + Number(read("memory.kmem.usage_in_bytes"))) / mebibyte);
    };
    let peak = 0;
    let sampler: NodeJS.Timeout | undefined;

    function up(version: string) {
      const labels = { "skep.http": "http://shop.test:80" };
      const front = { image: "nginx", volumes: ["data:/data"], environment: { VERSION: version }, deploy: { labels } };
      const db = { image: "postgres", volumes: ["db:/data"] };
      const file = join(host.folder, "compose.yaml");
      writeFileSync(file, JSON.stringify({ name: "shop", services: { front, db }, volumes: { data: {}, db: {} } }));
      return skep(`compose -f ${file} up -d --wait`);
    }

    beforeAll(async () => {
      hosts = await startHosts(1, { images: [nginx, postgres] });
      host = hosts.host(1);
      server = await StorageServer.start(hosts);
      bucket = await server.startRelayedS3();
      cgroup = join(controller, cgroupOf(hosts.run, host.name));
      mkdirSync(cgroup, { recursive: true });
      writeFileSync(join(cgroup, "memory.limit_in_bytes"), String(limitMebibytes * mebibyte));
      writeFileSync(join(cgroup, "memory.swappiness"), "0");
      const inside = ["sh", "-ec", `echo 0 > ${cgroup}/cgroup.procs; exec "$@"`, "sh"];
      await host.exec([...inside, "fallocate", "-l", `${systemMebibytes}M`, "/run/system"]);
      // A server of this size shrinks its TCP buffers under load.
      await sh(host, "sysctl -qw net.ipv4.tcp_rmem='4096 32768 65536' net.ipv4.tcp_wmem='4096 16384 65536'");
      await host.engine.stop();
      await host.engine.start([], inside);
      await host.startDaemon({ before: inside });
      await skep(`swarm init --advertise-addr ${host.address} --dispatcher-heartbeat 30s`);
      sampler = setInterval(() => (peak = Math.max(peak, usedMebibytes())), 200);
    }, 900_000);
    afterEach(({ task }) => {
      console.log(
        `${task.name}: at most ${peak} of ${limitMebibytes} MiB, of which ${systemMebibytes} stand for the system`,
      );
      peak = 0;
      if (task.result?.state === "fail") console.error(host.daemon.log(15));
      // A kill counts in the cgroup of its victim.
      const groups = [cgroup, ...readdirSync(cgroup).map((name) => join(cgroup, name))];
      const controls = groups.map((each) => join(each, "memory.oom_control")).filter((path) => existsSync(path));
      expect(controls.filter((path) => !/^oom_kill 0$/m.test(readFileSync(path, "utf8")))).toEqual([]);
    });
    afterAll(async () => {
      clearInterval(sampler);
      await hosts?.end();
    });

    test("deploys and updates the README's example with a database", async () => {
      await up("1");
      await docker(
        host,
        `exec ${await taskOn(host, "shop_front")} sh -c`,
        "head -c 20000000 /dev/urandom > /data/large",
      );
      expect((await up("2")).stdout).toContain("Updating service shop_front");
    });

    test("backs it up, and tests the restore", async () => {
      await skep(`backup init ${bucket.url} --env-file ${bucket.envFile} --recovery-key-file ${host.folder}/key`);
      expect((await skep("backup run -q --test-restore")).stdout.match(/restore tested/g)).toHaveLength(3);
    });

    test("holds 2,000 slow clients, and then serves the next one", async () => {
      const clients = [process.execPath, resolve("test/e2e/support/slow-clients.mjs"), host.address];
      const { stdout } = await server.exec([...clients, "shop.test", "/large", "2000", "30"]);
      console.log(`${stdout.trim()} clients got a response, and the others waited`);
      expect(Number(stdout)).toBeGreaterThan(800);
      const head = ["curl", "-sSI", "--noproxy", "*", "-m", "5", "-H", "Host: shop.test", `${host.address}/large`];
      await soon(async () => expect((await server.exec(head)).stdout).toContain("200 OK"));
    });

    test.each([
      ["suspend", "--check", "The account is suspended", "could not finish"],
      ["cap", "--test-restore", "has reached its download or transaction cap", "has hit a cap of the backup target"],
    ])("calls no backup corrupt when the bucket refuses downloads: %s", async (rule, flag, error, problem) => {
      await server.relay();
      const running = skep(`backup run -q ${flag} shop_data`, true);
      // The backup itself reads the directories of its parent snapshot.
      const saved = () => host.daemon.log(10_000).match(/backup saved.*shop_data/g)?.length;
      const before = saved();
      await eventually(() => saved() !== before, { what: "the backup is saved", withinMs: 300_000 });
      await server.relay({ [rule]: "GET .*volume-shop_data/data/" });
      expect((await running).stderr).toContain(error);
      const { stdout } = await skep("system status", true);
      expect(stdout).toContain(problem);
      expect(stdout).not.toMatch(/corrupt|failed its restore test/);
    });
  });
});
