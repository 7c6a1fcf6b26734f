// `--log-retention` on a manager and a worker that begins with 0.9. The tests build on each other.

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { skepProgram } from "../support/daemon.ts";
import { busybox, dockerClis, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { hasRelease, lastRelease, releasedProgram } from "../support/release.ts";
import { setHeartbeat, startSwarm } from "../support/swarm.ts";

const slowly = { timeout: 120_000, interval: 1_000 };
let hosts: Hosts;
let h1: Host;
let h2: Host;

const skep = (line: string) => h1.skep(line.split(" "), { mayFail: true, timeoutMs: 180_000 });
const orders = ({ stdout }: { stdout: string }) => stdout.match(/order \d+/g)?.join(", ");
const files = (host: Host) => readdirSync(`${host.daemon.dataDirectory}/retained-logs`);
const failed = () => skep("site logs --since 1h --status 501 --format {{.Node}}{{.Path}} shop.test");

async function up(version: number): Promise<void> {
  const web = {
    image: "busybox",
    user: "1000",
    stop_signal: "SIGKILL",
    command: ["sh", "-c", `echo order ${version}; exec httpd -f -p 8080`],
    deploy: { labels: { "skep.http": "http://shop.test:8080" }, placement: { constraints: ["node.role==worker"] } },
  };
  writeFileSync(`${h1.directory}/compose.yaml`, JSON.stringify({ name: "shop", services: { web } }));
  expect(await skep(`compose -f ${h1.directory}/compose.yaml up -d --wait --pull never`)).toMatchObject({ code: 0 });
}

/** busybox's server answers PUT with 501. */
async function failRequest(host: Host, path: string): Promise<void> {
  const curl = `curl -s --noproxy * -o /dev/null -w %{http_code} -X PUT -H Host:shop.test http://127.0.0.1${path}`;
  await expect.poll(async () => (await host.exec(curl.split(" "), { mayFail: true })).stdout, slowly).toBe("501");
}

onRealHosts(...needs(["haproxy", "curl"], "retained logs"), () => {
  describe.skipIf(!hasRelease(lastRelease))("on two hosts", { timeout: 400_000 }, () => {
    beforeAll(async () => {
      hosts = await startHosts(2, { images: [busybox] });
      h1 = hosts.host(1);
      h2 = hosts.host(2);
      h2.daemon.program = releasedProgram(lastRelease);
      await startSwarm(hosts);
      await setHeartbeat(h1, "4s");
      await skep("swarm update --log-retention 7d --task-history-limit 2");
    }, 600_000);
    afterAll(() => hosts?.end());

    test("a node of 0.10 gives its lines and its failed requests", async () => {
      await up(1);
      await failRequest(h2, "/old");
      expect(orders(await skep("service logs --since 1h shop_web"))).toBe("order 1");
      await expect.poll(failed, slowly).toMatchObject({ code: 0, stdout: "h2/old\n", stderr: "" });
      h2.daemon.program = skepProgram;
      await h2.killDaemon("SIGTERM");
      await h2.startDaemon();
    });

    test("every log command finds the lines of pruned containers and deleted tasks, each once", async () => {
      for (const version of [2, 3, 4]) await up(version);
      await h2.docker(["container", "prune", "-f"], { to: "engine" });
      expect(orders(await skep("service logs shop_web"))).toBe("order 4");
      const all = "order 1, order 2, order 3, order 4";
      for (const command of [
        "service logs --since 1h shop_web",
        "stack logs --since 1d shop",
        "compose -p shop logs --since 1h",
      ])
        expect(orders(await skep(command)), command).toBe(all);
      for (const { path: cli } of await dockerClis()) {
        const read = await h1.docker(["service", "logs", "--since", "1h", "shop_web"], {
          to: "skep",
          cli,
          mayFail: true,
        });
        expect([orders(read), read.stdout], read.stderr).toEqual([all, expect.stringMatching(/^shop_web\.1\.\w+@h2 /)]);
      }
    });

    test("failed requests and logs survive a killed daemon and a reboot of all hosts, each once", async () => {
      await failRequest(h1, "/a");
      const all = "h2/old\nh1/a\nh2/b\n";
      // The eighth part of a name is its number of lines.
      const stored = () =>
        files(h2).reduce((sum, name) => sum + (/requests/.test(name) ? Number(name.split(".")[7]) : 0), 0);
      const storedBefore = stored();
      await failRequest(h2, "/b");
      await expect.poll(stored, slowly).toBeGreaterThan(storedBefore);
      await expect.poll(async () => (await failed()).stdout, slowly).toBe(all);
      await h2.killDaemon();
      await h2.startDaemon();
      await expect.poll(async () => (await failed()).stdout, slowly).toBe(all);
      await Promise.all([h1.reboot("orderly"), h2.reboot("power cut")]);
      await expect.poll(async () => (await failed()).stdout, slowly).toBe(all);
      expect((await failed()).stderr).toMatch(/^The access log of node h2 is incomplete: .* only in memory\n$/);
      expect((await skep("site logs shop.test")).stdout).not.toContain("PUT");
      const read = async () => orders(await skep("service logs --since 1h shop_web"));
      await expect.poll(read, slowly).toBe("order 1, order 2, order 3, order 4, order 4");
    });

    test("a damaged file costs only its own lines, and the Docker CLI says so", async () => {
      const [first] = files(h2)
        .filter((name) => name.endsWith(".gz") && !name.includes("requests"))
        .sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
      const path = `${h2.daemon.dataDirectory}/retained-logs/${first}`;
      writeFileSync(path, readFileSync(path).subarray(0, 20));
      const read = await h1.docker(["service", "logs", "--since", "1h", "shop_web"], { to: "skep", mayFail: true });
      expect([orders(read), read.code]).toEqual(["order 2, order 3, order 4, order 4", 1]);
      expect(read.stderr).toMatch(/node h2: some lines between .* are missing, because their file is corrupt/);
    });

    test("a range that the engine has rotated away is incomplete, in a container and in its copy", async () => {
      const create =
        "service create -d --no-resolve-image --stop-signal KILL --log-opt max-size=100k --log-opt max-file=2";
      const script = "echo first; sleep 32; seq 20000; exec sleep 1d";
      await h1.skep([...create.split(" "), "--name", "busy", "busybox", "sh", "-c", script]);
      const read = () => skep("service logs --raw --since 1h --grep first --grep 20000 busy");
      const rotated = { code: 1, stdout: "20000\n", stderr: expect.stringContaining("has probably rotated them away") };
      await expect.poll(read, slowly).toMatchObject(rotated);
      await skep("service scale -d busy=0");
      await expect.poll(async () => (await skep("service ps -q busy")).stdout, slowly).toBe("");
      await expect.poll(read, slowly).toMatchObject(rotated);
    });

    const create = (flags: string, script: string) =>
      h1.skep([...`service create -d --no-resolve-image --stop-signal KILL ${flags} busybox sh -c`.split(" "), script]);

    test("a burst in a log with a tag is incomplete, also after its service is removed", async () => {
      const tag = "tag={{.ImageName}}|{{.Name}}|{{.ImageFullID}}|{{.FullID}}";
      await create(
        `--name tagged --log-opt max-size=100k --log-opt max-file=3 --log-opt ${tag}`,
        "seq 4001; exec sleep 1d",
      );
      const gap = expect.stringContaining("has probably rotated them away");
      const rotated = { code: 1, stdout: expect.stringMatching(/\n4001\n$/), stderr: gap };
      await expect.poll(() => skep("service logs --raw --since 1h tagged"), slowly).toMatchObject(rotated);
      await skep("service rm tagged");
      await expect.poll(() => skep("service logs --raw --since 1h tagged"), slowly).toMatchObject(rotated);
    });

    test("a log with one file or another driver is incomplete once it has rotated, and not before", async () => {
      const drivers = { one: "json-file --log-opt max-file=1", local: "local --log-opt max-file=2" };
      const script = "trap 'seq 20000' USR1; sleep 31; echo first; while sleep 0.2; do :; done";
      for (const [name, driver] of Object.entries(drivers))
        await create(
          `--name ${name} --constraint node.role==worker --log-driver ${driver} --log-opt max-size=50k`,
          script,
        );
      for (const name of Object.keys(drivers)) {
        const read = () => skep(`service logs --raw --since 1h --grep first --grep 20000 ${name}`);
        await expect.poll(read, slowly).toMatchObject({ code: 0, stdout: "first\n", stderr: "" });
        const { stdout: id } = await h2.docker(["ps", "-q", "-f", `name=^${name}`], { to: "engine" });
        await h2.docker(["kill", "-s", "USR1", id.trim()], { to: "engine" });
        const rotated = { code: 1, stdout: "20000\n", stderr: expect.stringContaining("has probably rotated them") };
        await expect.poll(read, slowly).toMatchObject(rotated);
        await skep(`service rm ${name}`);
        await expect
          .poll(
            () =>
              files(h2)
                .filter((file) => file.includes(id.trim()))
                .join(),
            slowly,
          )
          .toMatch(/gz/);
        await expect.poll(read, slowly).toMatchObject(rotated);
      }
    });

    test.each([1, 3])(
      "a followed log goes on when it rotates, with max-file=%i [moby#39235, moby#37646]",
      async (count) => {
        const script = "while sleep 0.1; do echo $((i += 1)); done";
        await create(`--name followed${count} --log-opt max-size=1k --log-opt max-file=${count}`, script);
        const newest = async () => Number((await skep(`service logs --raw -n 1 followed${count}`)).stdout);
        await expect.poll(newest, slowly).toBeGreaterThan(0);
        const following = skep(`service logs --raw -f followed${count}`);
        const first = await newest();
        await expect.poll(newest, slowly).toBeGreaterThan(first + 150);
        await skep(`service rm followed${count}`);
        const numbers = (await following).stdout.trim().split("\n").map(Number);
        expect(numbers.slice(-100)).toEqual(Array.from({ length: 100 }, (_, at) => (numbers.at(-100) ?? 0) + at));
        expect(numbers.at(-1)).toBeGreaterThan(first + 150);
      },
    );

    test.each(["--tty=false", "--tty"])("long lines and last words keep their form and place, with %s", async (tty) => {
      const name = tty === "--tty" ? "terminal" : "plain";
      const script =
        "printf %40000s\\\\n x; [ -e /second ] && exec sleep 1d; [ -e /first ] && touch /second; touch /first; printf bye; sleep 3; exit 1";
      const service = {
        image: "busybox",
        command: ["sh", "-c", script],
        user: "0",
        tty: tty === "--tty",
        restart: "always",
        stop_signal: "SIGKILL",
      };
      writeFileSync(`${h1.directory}/${name}.yaml`, JSON.stringify({ name, services: { app: service } }));
      await skep(`compose -f ${h1.directory}/${name}.yaml up -d --pull never`);
      const read = async () => {
        const { code, stdout } = await skep(`service logs --raw --since 1h ${name}_app`);
        return [code, stdout.replace(/ {39999}x/g, "long").replaceAll("\r", "")];
      };
      const whole = [0, "long\nbye\nlong\nbye\nlong\n"];
      await expect.poll(read, slowly).toEqual(whole);
      await skep(`compose -p ${name} down`);
      await expect.poll(read, slowly).toEqual(whole);
    });

    test("a small log is not lost behind large ones", async () => {
      await create("--name large --replicas 4 --constraint node.role==worker", "seq 300000; echo done; exec sleep 1d");
      await create("--name small --constraint node.role==worker", "echo only line; exec sleep 1d");
      await expect
        .poll(async () => (await skep("service logs --raw -n 1 large")).stdout, slowly)
        .toBe("done\n".repeat(4));
      await expect.poll(async () => (await skep("service logs --raw small")).stdout, slowly).toBe("only line\n");
      await skep("service rm large small");
      const containers = async () => (await h2.docker(["ps", "-aq", "-f", "name=small"], { to: "engine" })).stdout;
      await expect.poll(containers, slowly).toBe("");
      await h2.killDaemon();
      await h2.startDaemon();
      await expect
        .poll(() => skep("service logs --raw --since 1h small"), slowly)
        .toMatchObject({ code: 0, stdout: "only line\n" });
    });

    test("lines and requests outlive down and up, and a proxy that has stopped", async () => {
      await failRequest(h1, "/last");
      await skep("compose -p shop down");
      const all = "h2/old\nh1/a\nh2/b\nh1/last\n";
      expect((await failed()).stdout).toBe(all);
      await up(5);
      expect((await failed()).stdout).toBe(all);
      const read = await h1.docker(["service", "logs", "--since", "1h", "shop_web"], { to: "skep", mayFail: true });
      expect(orders(read), read.stderr).toBe("order 2, order 3, order 4, order 4, order 5");
    });

    test("the files go when their node is removed, and when the setting is turned off", async () => {
      await skep("node rm --force h2");
      await expect.poll(() => files(h2), slowly).toEqual([]);
      expect(await failed()).toMatchObject({ code: 1, stderr: expect.stringContaining("removed from the swarm") });
      expect(files(h1)).not.toEqual([]);
      await skep("swarm update --log-retention off");
      await expect.poll(() => files(h1), slowly).toEqual([]);
    });
  });
});
