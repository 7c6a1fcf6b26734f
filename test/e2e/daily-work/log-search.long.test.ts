// Filters and the kept lines of failed tasks, on a manager and a worker that begins with 0.8. The tests build on each
// other.

import { readdirSync, statSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { exampleOf } from "../../support/manual.ts";
import { skepProgram } from "../support/daemon.ts";
import { busybox, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { hasRelease, lastRelease, releasedProgram } from "../support/release.ts";
import { scaled } from "../support/scale.ts";
import { setHeartbeat, startSwarm } from "../support/swarm.ts";

const slowly = { timeout: 240_000, interval: 3_000 };
const guide = exampleOf("logs").text;
/** More than the five tasks of the history. */
const restarts = scaled({ release: 8, soak: 20 });
const inShop = "--label com.docker.stack.namespace=shop";

let hosts: Hosts;
let h2: Host;

onRealHosts("log search", () => {
  describe.skipIf(!hasRelease(lastRelease))("on two hosts", { timeout: 400_000 }, () => {
    beforeAll(async () => {
      hosts = await startHosts(2, { images: [busybox] });
      h2 = hosts.host(2);
      h2.daemon.program = releasedProgram(lastRelease);
      await startSwarm(hosts);
      await setHeartbeat(hosts.host(1), "4s");
    }, 400_000);
    afterAll(() => hosts?.end());

    test("a node of 0.10 gives the same matches as a new node", async () => {
      await create("count --mode global", "seq 20000; echo Done; sleep 900");
      await expect.poll(() => sh("skep service logs --raw -i --grep DONE count"), slowly).toBe("Done\nDone\n");
      const last = await sh("skep service logs --raw --grep 777 --tail 2 count | sort");
      expect(last).toBe("18777\n18777\n19777\n19777\n");
      expect(await sh("skep service logs --raw --until 1h count")).toBe("");
      await expect.poll(() => sh("skep service logs --raw --until 0s --tail 1 count")).toBe("Done\nDone\n");
      h2.daemon.program = skepProgram;
      await restart("SIGTERM");
      await sh("skep node update --availability pause h1");
    });

    test("the example of the guide", async () => {
      await sh(/skep service create.*/.exec(guide)?.[0].replace("-d", "-d --no-resolve-image") ?? "");
      const examples = [...guide.matchAll(/\$ (skep .*)\n([^…]*)…/g)];
      expect(examples).toHaveLength(2);
      for (const [, line = "", output = ""] of examples)
        await expect.poll(() => sh(line), slowly).toContain(output.replace(/^ +/gm, ""));
      await sh("skep service rm mailer");
    });

    test(`the first crash is still there after ${restarts} replacements and a killed daemon`, async () => {
      await create(
        `shop_web ${inShop} --restart-delay 0s --restart-max-attempts ${restarts}`,
        "echo crash $(hostname); exit 3",
      );
      const crashes = async (flags: string) => (await sh(`skep service logs ${flags} shop_web`)).match(/.*crash \w+/g);
      await expect.poll(async () => (await crashes("--failed"))?.length, slowly).toBe(restarts + 1);
      const before = await crashes("--failed");
      // The limit of attempts switches the backoff off, but it also keeps as many tasks.
      await sh("skep service update -d --no-resolve-image --force --restart-max-attempts 1 shop_web");
      await expect.poll(() => crashes(""), slowly).not.toContain(before?.[0]);
      await restart("SIGKILL");
      expect((await crashes("--failed"))?.slice(0, restarts + 1)).toEqual(before);
    });

    test("only the deployer of the stack reads the kept lines", async () => {
      const as = (flags: string) =>
        sh(
          `a=$(skep access create --env ${flags} 2>/dev/null); unset SKEP_HOST; SKEP_ACCESS=$a skep service logs --failed shop_web`,
        );
      expect(await as("--role deployer --stack shop own")).toContain("| crash");
      expect(await as("--role deployer --stack blog other")).toMatch(/^no such task or service.*\nexit 1/);
      expect(await as("--role viewer guest")).toMatch(/^Error response.*viewer.*\nexit 1/);
    });

    test("long lines of a terminal stay within the bound, and the last line is among them", async () => {
      const script = "for i in $(seq 300); do head -c 20000 /dev/zero | tr '\\0' x; echo; done; echo last; exit 1";
      await create("loud --tty --restart-condition none", script);
      await expect.poll(() => sh("skep service logs --raw --failed loud"), slowly).toMatch(/x…\s+last\s+skep: /);
      const directory = `${h2.daemon.dataDirectory}/failed-logs`;
      const largest = () => Math.max(...readdirSync(directory).map((name) => statSync(`${directory}/${name}`).size));
      await expect.poll(largest, slowly).toBeGreaterThan(32 * 1024);
      expect(largest()).toBeLessThanOrEqual(64 * 1024);
    });

    test("stack logs follows nine services", async () => {
      await Promise.all("abcdefgh".split("").map((name) => create(`shop_${name} ${inShop} --replicas 0`, "true")));
      const follow = `timeout 15 ${skepProgram.join(" ")} stack logs -f --grep crash shop`;
      await expect.poll(() => sh(follow), slowly).toContain("| crash");
    });

    test("a node that leaves deletes the lines, and its listed tasks are no error", async () => {
      await h2.skep(["swarm", "leave"]);
      expect(readdirSync(h2.daemon.dataDirectory)).not.toContain("failed-logs");
      await sh("skep node rm --force h2");
      expect(await sh("skep service ps shop_web")).toContain("Failed");
      expect(await sh("skep service logs shop_web")).toBe("");
    });
  });
});

/** Runs a line on the manager. Returns both streams, and the exit code unless it is 0. */
async function sh(line: string): Promise<string> {
  const h1 = hosts.host(1);
  const script = `skep() { ${skepProgram.join(" ")} "$@"; }; { ${line}; } 2>&1 || echo exit $?`;
  const env = { SKEP_HOST: `unix://${h1.daemon.socketPath}` };
  return (await h1.exec(["sh", "-c", script], { env, timeoutMs: 120_000 })).stdout;
}

async function create(flags: string, script: string): Promise<void> {
  const line = `service create -d --no-resolve-image --user 1000 --stop-signal KILL --name ${flags} busybox sh -c`;
  await hosts.host(1).skep([...line.split(" "), script]);
}

async function restart(signal: NodeJS.Signals): Promise<void> {
  await h2.killDaemon(signal);
  await h2.startDaemon();
  await expect.poll(() => sh("skep service logs --failed count"), slowly).toBe("");
}
