// A single replica's anonymous volume under the real Docker CLI, whose order of requests tells a prune from a removal.

import { afterAll, beforeAll, expect, test } from "vitest";
import { busybox, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { startSwarm } from "../support/swarm.ts";

const patiently = { timeout: 90_000, interval: 500 };

onRealHosts("an anonymous volume of docker stack deploy", () => {
  let hosts: Hosts;
  let h1: Host;

  const deploy = (name: string) => {
    const service = `{image: ${busybox.name}, command: sleep 1d, stop_signal: KILL, volumes: [/d]}`;
    const words = "stack deploy --prune --resolve-image never -c - shop".split(" ");
    return h1.docker(words, { to: "skep", input: `services: {${name}: ${service}}`, mayFail: true });
  };
  const inside = async (name: string, script: string) =>
    (await h1.skep(["service", "exec", `shop_${name}`, "sh", "-c", script], { mayFail: true })).stdout.trim();
  const retained = async () => /shop_old\.d\.\w+/.exec((await h1.skep(["volume", "ls"])).stdout)?.[0];

  beforeAll(async () => {
    hosts = await startHosts(1, { images: [busybox] });
    h1 = hosts.host(1);
    await startSwarm(hosts);
  }, 300_000);
  afterAll(() => hosts?.end());

  test("is backed up while its first task is stopped", async () => {
    await deploy("old");
    await expect.poll(() => inside("old", "echo 1 > /d/rows; ls /d"), patiently).toBe("rows");
    await expect
      .poll(async () => (await h1.skep(["service", "explain", "shop_old"], { mayFail: true })).stdout, patiently)
      .toContain("shop_old.d.");
    await h1.skep(["volume", "backup", "--mode", "stop", "-o", "/run/rows.tar", (await retained()) ?? ""]);
    expect((await h1.exec(["tar", "-tf", "/run/rows.tar"])).stdout).toContain("rows");
    await expect.poll(() => inside("old", "ls /d"), patiently).toBe("rows");
  });

  test("refuses a rename, also a repeated one, but no new service after stack rm", async () => {
    const refusal = { code: 1, stderr: expect.stringContaining("the removed service shop_old wrote at /d") };
    for (const _ of ["first", "again"]) expect(await deploy("new")).toMatchObject(refusal);
    await deploy("old");
    await expect.poll(() => inside("old", "ls /d"), patiently).toBe("rows");
    await h1.docker(["stack", "rm", "shop"], { to: "skep" });
    await expect.poll(async () => (await h1.skep(["network", "ls"])).stdout, patiently).not.toContain("shop_default");
    expect(await deploy("new")).toMatchObject({ code: 0 });
  });
});
