// The exit codes of the commands that only read, beside those of Docker Compose. h1 runs Compose, and h2 Skep.

import { expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import { projectWithKeys, readingCommands, serviceKeys } from "../../support/service-keys.ts";
import { Project } from "../support/builds.ts";
import { skepProgram } from "../support/daemon.ts";
import { startHosts } from "../support/hosts.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";

/** Those whose containers differ in what an engine can say about them. */
const started = /^(attach|command|deploy.*|expose|init|logging.*|network_mode.*|ports|profiles|scale|stdin_open|tty)$/;

onRealHosts(...needs(["docker-compose-2", "docker-buildx"], "reading commands", { timeout: 600_000 }), () => {
  test("succeed wherever Docker Compose does", async () => {
    await using hosts = await startHosts(2);
    const plain = hosts.host(1);
    const swarm = hosts.host(2);
    await swarm.startDaemon();
    await swarm.skep(["swarm", "init", "--advertise-addr", swarm.address]);
    const names = Object.keys(serviceKeys).filter((name) => started.test(name) || serviceKeys[name]?.includes("'off'"));
    const files = { "compose.yaml": projectWithKeys("busybox", names) };
    const sides = [
      [
        new Project(plain, "shop", { DOCKER_HOST: `unix://${plain.engine.socketPath}` }),
        [programPath("docker-compose-2")],
      ],
      [new Project(swarm, "shop"), [...skepProgram, "compose"]],
    ] as const;
    const both = (line: string) =>
      Promise.all(
        sides.map(([project, program]) =>
          project
            .write(files)
            .with({ KEY: "k" })
            .exec([...program, ...line.split(" ")], { mayFail: true }),
        ),
      );
    for (const { code, stderr } of await both("up -d")) expect(code, stderr).toBe(0);
    const lines = [...readingCommands, "top", "images"].flatMap((line) =>
      line.startsWith("stats") ? [line, `${line} scale`] : [line, `${line} ${names.join(" ")}`],
    );
    const differences: string[] = [];
    for (const line of [...lines, "ls -a", "port ports 80", "port --protocol udp ports 53", "logs logging"]) {
      const [theirs, ours] = await both(line);
      if (theirs?.code !== 0 || ours?.code !== 0)
        differences.push(
          `${line.slice(0, 30)}: Compose ${theirs?.code} ${theirs?.stderr}, Skep ${ours?.code} ${ours?.stderr}`,
        );
    }
    expect(differences).toEqual([]);
  });
});
