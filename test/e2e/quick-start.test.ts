// Types the README's quick start into shells on three hosts. Only the address and the join token are replaced.
// pack.test.ts tests the installation.

import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { type Host, type Image, startHosts, web } from "./support/index.js";
import { onRealHosts } from "./support/on-real-hosts.js";

const quickStart = /^## Quick start$(.+?)^## /ms.exec(readFileSync("README.md", "utf8"))?.[1] ?? "";

onRealHosts("the README's quick start", () => {
  test("works as written", { timeout: 400_000 }, async () => {
    await using hosts = await startHosts(3, { images: ["nginx:latest", "nginx:1.29", "redis:latest"].map(standIn) });
    // Each host has its own /run.
    await Promise.all(hosts.all.map((host) => host.startDaemon({ extra: ["--host", "unix:///run/skep/skep.sock"] })));
    const h1 = hosts.host(1);
    writeFileSync(join(h1.folder, "compose.yaml"), blocksOf("yaml").join(""));
    const [, ...afterInstall] = blocksOf("sh");
    const lines = afterInstall.join("").replaceAll("10.0.0.1", h1.address).trim().split("\n");
    const [init = "", joinLine = "", ...others] = lines;

    const token = /SWMTKN-\S+/.exec(await type(h1, init))?.[0] ?? "";
    for (const host of hosts.all.slice(1)) await type(host, joinLine.replace("SWMTKN-1-…", token));
    const outputs: string[] = [];
    for (const line of others) outputs.push(await type(h1, line));

    const outputOf = (command: string) => outputs[others.findIndex((line) => line.startsWith(command))];
    expect(outputOf("skep service create")).toMatch(/verify: Service \S+ converged/);
    expect(outputOf("curl")).toContain("web 1 on");
    expect(outputOf("skep service update")).toContain("verify: Service web converged");
    expect(outputOf("skep service scale")).toContain("verify: Service web converged");
    expect(outputOf("docker")).toMatch(/web .*\/4 +nginx:1\.29/);
    expect(outputOf("skep service exec")).toBe("change-me\n");
    expect(await type(h1, "skep node ls --format {{.Hostname}}={{.Availability}}={{.ManagerStatus}}")).toMatch(
      /h1=Active=(Leader|Reachable)\nh2=Drain=(Leader|Reachable)\nh3=Active=(Leader|Reachable)/,
    );
  });
});

/** Test hosts reach no registry. Like the real images, this stand-in exits on SIGTERM. */
function standIn(name: string): Image {
  return { ...web("1"), name, changes: ['CMD ["sh", "-c", "trap exit TERM; /bin/serve & wait"]'] };
}

function blocksOf(language: string): readonly string[] {
  const blocks = [...quickStart.matchAll(/```(\w+)\n(.+?)```/gs)];
  return blocks.filter((block) => block[1] === language).map(([, , text = ""]) => text);
}

async function type(host: Host, line: string): Promise<string> {
  const env = { PATH: `${resolve("bin")}:${process.env["PATH"]}` };
  const { stdout } = await host.exec(["sh", "-ec", `cd "$0"; ${line}`, host.folder], { env, timeoutMs: 180_000 });
  return stdout;
}
