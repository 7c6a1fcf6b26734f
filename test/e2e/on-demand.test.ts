// The built programs load only the code that they need, and V8 takes all of it from the code cache.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { skepProgram } from "./support/daemon.js";
import { eventually, type Host, startHosts } from "./support/index.js";
import { onRealHosts } from "./support/on-real-hosts.js";

/** Notes each chunk that a process compiles. */
const probe = `
  const vm = require("node:vm");
  vm.Script = class extends vm.Script {
    constructor(source, options) {
      super(source, options);
      const line = [source.length, this.cachedDataRejected === false ? "cached" : "compiled", options.filename];
      require("node:fs").appendFileSync(__filename + ".log", line.join(" ") + "\\n");
    }
  };`;

function probed({ folder }: Host, name: string) {
  const path = join(folder, `${name}.cjs`);
  writeFileSync(path, probe);
  const chunks = (): string => readFileSync(`${path}.log`, "utf8").trim();
  const bytes = (): number =>
    chunks()
      .split("\n")
      .reduce((sum, line) => sum + Number.parseInt(line, 10), 0);
  return { program: skepProgram.toSpliced(1, 0, "--require", path), chunks, bytes };
}

onRealHosts("code on demand", () => {
  test("a worker loads the manager's code at its promotion, and `service ls` loads little", async () => {
    await using hosts = await startHosts(2);
    const [h1, h2] = [hosts.host(1), hosts.host(2)];
    const [manager, worker, cli] = [probed(h1, "daemon"), probed(h2, "daemon"), probed(h1, "cli")];
    h1.daemon.program = manager.program;
    h2.daemon.program = worker.program;
    await Promise.all([h1.daemon.start(["--log-format", "json"]), h2.daemon.start()]);
    await h1.skep(["swarm", "init", "--advertise-addr", h1.address]);
    const token = (await h1.skep(["swarm", "join-token", "-q", "worker"])).stdout.trim();
    await h2.skep(["swarm", "join", "--token", token, h1.address]);
    await h1.skep(["service", "create", "--name", "web", "--mode", "global", "busybox:latest", "sleep", "1000"]);
    expect(worker.chunks()).not.toMatch(/\.js\/(manager|x509|embedded|json-log)/);
    expect(worker.bytes()).toBeLessThan(1_800_000);

    await h1.skep(["node", "promote", "h2"]);
    await eventually(async () => (await h2.daemon.http.get("/nodes")).status === 200, {
      what: "h2 is a manager",
      withinMs: 30_000,
    });
    expect(worker.chunks()).toContain(".js/manager");

    expect((await h1.exec([...cli.program, "-H", `unix://${h1.daemon.socketPath}`, "service", "ls"])).stdout).toContain(
      "2/2",
    );
    expect(cli.bytes()).toBeLessThan(100_000);
    for (const { chunks } of [manager, worker, cli]) expect(chunks()).not.toContain(" compiled ");
  });
});
