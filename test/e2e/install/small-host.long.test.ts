// The first day on a server with 1 GB and no swap, and with a free bucket. One cgroup limits the engine, the daemon, the
// proxy, restic and the containers together. The CLI runs outside of it, as on a laptop.

import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import { StorageServer, type Target } from "../support/bucket.ts";
import { postgres } from "../support/databases.ts";
import { sh } from "../support/firewalls.ts";
import { layBusybox, layProgram } from "../support/images.ts";
import { eventually, type Host, type Hosts, type Image, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { Pebble } from "../support/pebble.ts";
import { docker, soon, taskOn } from "../support/plain-containers.ts";
import { cgroupOf } from "../support/run-directory.ts";

const name = "shop.example.com";
const controller = "/sys/fs/cgroup/memory";
const configs = "/run/skep-proxy-*/*/haproxy.cfg";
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

const needed = needs(["haproxy", "nginx", "postgres", "restic", "weed", "pebble", "curl"], "a server with 1 GB", {
  timeout: 900_000,
});

onRealHosts(...needed, () => {
  // The limit is written for cgroup v1.
  describe.runIf(existsSync(controller))("and no swap", () => {
    let hosts: Hosts;
    let host: Host;
    let server: StorageServer;
    let pebble: Pebble;
    let bucket: Target;
    let cgroup = "";

    const skep = (line: string, mayFail = false) => host.skep(line.split(" "), { timeoutMs: 400_000, mayFail });
    const read = (file: string) => readFileSync(join(cgroup, file), "utf8");
    /** Memory that the kernel cannot take back. The rest is the page cache. */
    const usedMebibytes = () => {
      const stat = (key: string) => Number(new RegExp(`^total_${key} (\\d+)`, "m").exec(read("memory.stat"))?.[1]);
      return Math.round((stat("rss") + stat("shmem") + Number(read("memory.kmem.usage_in_bytes"))) / mebibyte);
    };
    let peak = 0;
    let sampler: NodeJS.Timeout | undefined;

    /** Deploys the README's file as it is, and a database in an override file. */
    function up(version: string) {
      const base = join(host.directory, "compose.yaml");
      const override = join(host.directory, "compose.override.yaml");
      writeFileSync(base, /```yaml\n([^`]+)```/.exec(readFileSync("README.md", "utf8"))?.[1] ?? "");
      const services = {
        front: { environment: { VERSION: version } },
        db: { image: "postgres", volumes: ["db:/data"] },
      };
      writeFileSync(override, JSON.stringify({ services, volumes: { db: {} } }));
      return skep(`compose -f ${base} -f ${override} up -d --wait`);
    }

    beforeAll(async () => {
      hosts = await startHosts(1, { images: [nginx, postgres] });
      host = hosts.host(1);
      server = await StorageServer.start(hosts);
      bucket = await server.startRelayedS3();
      pebble = await Pebble.start(hosts);
      await pebble.point(name, [host]);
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
      await skep(`swarm init --advertise-addr ${host.address} --dispatcher-heartbeat 30s ${pebble.flags.join(" ")}`);
      sampler = setInterval(() => (peak = Math.max(peak, usedMebibytes())), 200);
    }, 900_000);
    afterEach(({ task }) => {
      console.log(
        `${task.name}: at most ${peak} of ${limitMebibytes} MiB, of which ${systemMebibytes} stand for the system`,
      );
      peak = 0;
      if (task.result?.state === "fail") console.error(host.daemon.log(15));
      // A kill counts in the cgroup of its victim.
      const groups = [cgroup, ...readdirSync(cgroup).map((child) => join(cgroup, child))];
      const controls = groups.map((each) => join(each, "memory.oom_control")).filter((path) => existsSync(path));
      expect(controls.filter((path) => !/^oom_kill 0$/m.test(readFileSync(path, "utf8")))).toEqual([]);
    });
    afterAll(async () => {
      clearInterval(sampler);
      await hosts?.end();
    });

    test("deploys and updates the README's example with a database", async () => {
      expect((await up("1")).stdout).toContain(`https://${name} is served by shop_front`);
      await docker(
        host,
        `exec ${await taskOn(host, "shop_front")} sh -c`,
        "head -c 20000000 /dev/urandom > /data/large; echo shop > /data/index.html",
      );
      expect((await up("2")).stdout).toContain("Updating service shop_front");
    });

    test("backs it up, and tests the restore", async () => {
      await skep(`backup init ${bucket.url} --env-file ${bucket.envFile} --recovery-key-file ${host.directory}/key`);
      expect((await skep("backup run -q --test-restore")).stdout.match(/restore tested/g)).toHaveLength(3);
    });

    test("limits the proxy's connections", async () => {
      const limit = async () =>
        Number(await sh(host, `grep -A9 '^frontend sites' $(ls -t ${configs} | head -1) | awk '/maxconn/ {print $2}'`));
      await expect.poll(limit).toBe(568);
    });

    test("copies a full log while it serves, and finds its lines after the container is gone", async () => {
      const script = "head -c 60000000 /dev/urandom | base64; echo last words; exec sleep 1d";
      const create = "service create -d --no-resolve-image --stop-signal KILL --name loud nginx /bin/sh -c";
      await host.skep([...create.split(" "), script]);
      const patient = { timeout: 400_000, interval: 2_000 };
      await expect.poll(async () => (await skep("service logs --raw -n 1 loud")).stdout, patient).toBe("last words\n");
      const daemonStatus = () => readFileSync(`/proc/${host.daemon.pid}/status`, "utf8");
      const anonMebibytes = () => Math.round(Number(/RssAnon:\s+(\d+)/.exec(daemonStatus())?.[1]) / 1024);
      const before = anonMebibytes();
      let most = before;
      await skep("service scale -d loud=0");
      const directory = `${host.daemon.dataDirectory}/retained-logs`;
      const names = () => readdirSync(directory).join(" ");
      await expect.poll(names, patient).toContain("queued");
      while (names().includes("queued")) {
        most = Math.max(most, anonMebibytes());
        expect(await pebble.fetch(name, host)).toBe("shop\n");
      }
      const bytes = readdirSync(directory).reduce((sum, file) => sum + statSync(join(directory, file)).size, 0);
      console.log(`${Math.round(bytes / mebibyte)} MiB are retained; the daemon grew from ${before} to ${most} MiB`);
      expect(bytes).toBeGreaterThan(15 * mebibyte);
      await expect.poll(() => host.containers(["com.docker.swarm.service.name=loud"]), patient).toEqual([]);
      // The task has printed more than its log holds, so the search cannot have been complete.
      const search = await skep("service logs --raw --since 1h --grep last --grep words -n 1 loud", true);
      expect(search).toMatchObject({ code: 1, stdout: "last words\n" });
      expect(search.stderr.match(/missing, because .*/g)).toEqual([
        "missing, because their container's log is full, and the engine has probably rotated them away",
      ]);
    });

    // Each group has a number of connections, and for HTTP/2 the streams on each.
    test.each([
      ["HTTP/1.1", [["2000"]], 500],
      ["HTTP/2", [["2000", "1"]], 200],
      ["HTTP/2, with 32 streams each", [["2000", "32"]], 5],
      ["both", [["1000"], ["1000", "32"]], 100],
    ])("holds 2,000 slow clients on %s, and then serves the next one", async (_, groups, servedMin) => {
      const program = [process.execPath, resolve("test/e2e/support/slow-clients.mjs"), host.address];
      const runs = groups.map(([count = "", ...streams]) =>
        pebble.machine.run([...program, `https://${name}/large`, count, "15", ...streams], { timeoutMs: 200_000 }),
      );
      const served = (await Promise.all(runs)).reduce((sum, { stdout }) => sum + Number(stdout), 0);
      console.log(`${served} clients got a response, and the others waited or got 503`);
      expect(served).toBeGreaterThan(servedMin);
      await soon(async () => expect(await pebble.fetch(name, host)).toBe("shop\n"));
      expect(host.daemon.log(10_000)).not.toContain("the proxy has ended");
      expect((await skep("system status", true)).stdout).toMatch(/has reached its limit of.*--site-connections max/s);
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
