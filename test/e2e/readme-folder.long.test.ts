// Types the example of the README's first screen, in a folder with a Dockerfile.

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { needs } from "../support/programs.js";
import { Project } from "./support/builds.js";
import { skepProgram } from "./support/daemon.js";
import { startHosts, web } from "./support/index.js";
import { onRealHosts } from "./support/on-real-hosts.js";
import { Pebble } from "./support/pebble.js";
import { setHeartbeat, startSwarm } from "./support/swarm.js";

const [, compose = "", command = ""] =
  /```yaml\n(.+?)```\s+```sh\n(.+?)```/s.exec(readFileSync("README.md", "utf8")) ?? [];

onRealHosts(...needs(["docker-buildx", "haproxy", "pebble"], "the README's first example"), () => {
  test("turns a folder into an HTTPS site on every node", { timeout: 600_000 }, async () => {
    await using hosts = await startHosts(2, { images: [] });
    const [h1, image, pebble] = [hosts.host(1), web("1"), await Pebble.start(hosts)];
    await h1.importImage(image);
    await pebble.point("hello.example.com", hosts.all);
    await startSwarm(hosts);
    await setHeartbeat(h1, "4s");
    await h1.skep(["swarm", "update", ...pebble.flags]);
    const Dockerfile = `FROM ${image.name}\nRUN echo built > /built\nCMD ["httpd", "-f", "-p", "8080", "-h", "/"]\n`;
    const folder = new Project(h1, "hello").write({ "compose.yaml": compose, Dockerfile });

    const { stdout } = await folder.exec(["sh", "-ec", `skep() { ${skepProgram.join(" ")} "$@"; }\n${command}`]);

    expect(stdout).toContain("https://hello.example.com");
    for (const { address } of hosts.all) {
      const curl = [
        "curl",
        "-sS",
        "--noproxy",
        "*",
        "--cacert",
        pebble.rootFile,
        "--resolve",
        `hello.example.com:443:${address}`,
      ];
      expect((await pebble.machine.run([...curl, "https://hello.example.com/built"])).stdout).toBe("built\n");
    }
  });
});
