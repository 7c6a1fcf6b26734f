// Types the README's quick start into shells on three hosts without Node. Only the address, the join token and
// the authority are replaced.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { needs } from "../../support/programs.js";
import { BareHost } from "../support/bare-host.js";
import { asRoot, type Image, startHosts, web } from "../support/index.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { Pebble } from "../support/pebble.js";
import { testDeb } from "../support/tarball.js";

const quickStart = /^## Quick start$(.+?)^## /ms.exec(readFileSync("README.md", "utf8"))?.[1] ?? "";

onRealHosts(...needs(["systemd", "dpkg-deb", "haproxy", "pebble"], "the README's quick start"), () => {
  test("works as written", { timeout: 600_000 }, async () => {
    const { deb } = await testDeb();
    await using hosts = await startHosts(3, { images: [] });
    const pebble = await Pebble.start(hosts);
    await pebble.point("shop.example.com", [hosts.host(1)]);
    pebble.trustOn(hosts.host(1));
    const images = ["nginx:latest", "nginx:1.29", "redis:latest"].map(standIn);
    const all = await Promise.all(hosts.all.map((host) => BareHost.start(hosts, host, images, [deb])));
    const [h1, ...further] = all as [BareHost, ...BareHost[]];
    writeFileSync(join(h1.host.folder, "compose.yaml"), blocksOf("yaml").join(""));
    const [install = "", ...afterInstall] = blocksOf("sh");
    const lines = afterInstall.join("").replaceAll("10.0.0.1", h1.host.address).trim().split("\n");
    const [init = "", ...others] = lines;

    for (const output of await Promise.all(all.map((host) => host.type(install))))
      expect(output).toContain("0 failures");
    const token = /SWMTKN-\S+/.exec(await h1.type(init))?.[0] ?? "";
    await h1.type(`skep swarm update ${pebble.flags.join(" ")}`);
    const outputs = new Map<string, string>();
    for (const line of others) {
      for (const host of line.startsWith("skep swarm join") ? further : [h1])
        outputs.set(line, await host.type(line.replace("SWMTKN-1-…", token)));
    }

    const outputOf = (command: string) => [...outputs].find(([line]) => line.startsWith(command))?.[1];
    expect(outputOf("skep service create")).toMatch(/verify: Service \S+ converged/);
    expect(outputOf("curl http://")).toContain("web 1 on");
    expect(outputOf("curl https://")).toContain("web 1 on");
    expect(outputOf("skep service update")).toContain("verify: Service web converged");
    expect(outputOf("skep service scale")).toContain("verify: Service web converged");
    expect(outputOf("docker")).toMatch(/web .*\/4 +nginx:1\.29/);
    expect(outputOf("skep service exec")).toBe("change-me\n");
    expect(await h1.type("skep node ls --format {{.Hostname}}={{.Availability}}={{.ManagerStatus}}")).toMatch(
      /h1=Active=(Leader|Reachable)\nh2=Drain=(Leader|Reachable)\nh3=Active=(Leader|Reachable)/,
    );
  });
});

/** Test hosts reach no registry. Like the real images, this stand-in starts as root and exits on SIGTERM. */
function standIn(name: string): Image {
  return { ...asRoot(web("1")), name, changes: ['CMD ["sh", "-c", "trap exit TERM; /bin/serve & wait"]'] };
}

function blocksOf(language: string): readonly string[] {
  const blocks = [...quickStart.matchAll(/```(\w+)\n(.+?)```/gs)];
  return blocks.filter((block) => block[1] === language).map(([, , text = ""]) => text);
}
