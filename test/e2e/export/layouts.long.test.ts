// Exports projects whose files reach their node in different ways, from one swarm (h1) to another (h2) and to Docker
// Compose on a laptop (h3). Each host has its own /srv.

import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import { mountVolumeDisk } from "../support/backup-swarm.ts";
import { skepProgram } from "../support/daemon.ts";
import { asRoot, busybox, eventually, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject } from "../support/pooled-project.ts";

const timeout = 400_000;
const fileWith = (volumes: string, labels = "") => `cat > compose.yaml <<'END'
services:
  app:
    image: ${asRoot(busybox).name}
    command: sleep 1d
    init: true
    volumes: [rows:/d, ${volumes}]
    deploy: { labels: [${labels}], update_config: { monitor: 1ms } }
volumes: { rows: }
END`;
/** The checkout is mounted whole, around a data directory. `assets` is too large for a single archive. */
const checkout = `${fileWith(".:/app:ro, ./data:/app/data, ./assets:/assets:ro, ./state.json:/state.json")}
mkdir data assets bin; touch data/.gitkeep assets/empty; head -c 3000000 /dev/urandom > assets/video
echo run > bin/start; chmod 755 bin/start; ln -s bin/start link; echo first > state.json`;
const writes =
  "echo row > /d/row; echo upload > /app/data/upload; chown 7:8 /app/data/upload; echo later > /state.json";
const state = `cat /d/row /app/data/upload /state.json /app/link; md5sum /assets/*; stat -c '%u:%g %a' /app/data/upload /app/bin/start`;

onRealHosts(...needs(["btrfs", "docker-compose-2", "rsync"], "an export", { timeout }), () => {
  let hosts: Hosts;
  let from: Host;
  let to: Host;
  let laptop: Host;

  /** Runs a script in a directory of the host, where `skep` reaches the swarm of `server`. */
  async function sh(host: Host, server: Host, directory: string, script: string): Promise<string> {
    const prelude = `skep() { SKEP_HOST=unix://${server.daemon.socketPath} ${skepProgram.join(" ")} "$@"; }
      export DOCKER_HOST=unix://${host.engine.socketPath}; mkdir -p ${directory}; cd ${directory}`;
    return (await host.exec(["sh", "-ec", `${prelude}\n${script}`], { timeoutMs: timeout })).stdout;
  }
  const inApp = async (server: Host, stack: string, script: string) =>
    (await server.skep(["service", "exec", `${stack}_app`, "sh", "-ec", script])).stdout;
  const archiveOf = (stack: string) => join(laptop.directory, `${stack}.tar`);
  const deployArchive = (stack: string) =>
    sh(laptop, to, "/srv/new", `skep stack deploy --resolve-image never --archive ${archiveOf(stack)}`);

  beforeAll(async () => {
    hosts = await startHosts(3, { images: [asRoot(busybox)] });
    from = hosts.host(1);
    to = hosts.host(2);
    laptop = hosts.host(3);
    await mountVolumeDisk(from, 200);
    for (const host of hosts.all) await PooledProject.mountSrv(host);
    for (const host of [from, to]) {
      await host.startDaemon();
      await host.skep(["swarm", "init", "--advertise-addr", host.address]);
    }
  }, timeout);

  afterAll(() => hosts?.end());

  test.each(["server", "laptop"])("holds the files of a project that was deployed from its %s", async (stack) => {
    const client = stack === "server" ? from : laptop;
    await sh(
      client,
      from,
      `/srv/${stack}`,
      `${checkout}\nskep compose up --wait ${client === laptop ? "--send-untracked ." : ""}`,
    );
    await inApp(from, stack, writes);
    const before = await inApp(from, stack, state);
    const warnings = await sh(laptop, from, "/srv", `skep stack export -q -o ${archiveOf(stack)} ${stack} 2>&1`);
    expect(warnings).toBe("");

    await deployArchive(stack);
    expect(await inApp(to, stack, state)).toBe(before);

    const compose = programPath("docker-compose-2");
    const steps = `tar --numeric-owner -xpf ${archiveOf(stack)}; cd ${stack}; ./restore.sh >&2; ${compose} up -d
      ${compose} exec -T app sh -ec "${state}"`;
    expect(await sh(laptop, to, "/srv/plain", steps)).toBe(before);
  });

  test("holds the data of a pool", async () => {
    const file = fileWith("./data:/data", "skep.snapshots=local");
    await sh(laptop, from, "/srv/pooled", `${file}\nskep compose up --wait`);
    await eventually(() => from.exec(["test", "-L", "/srv/pooled/data"]), {
      what: "the data is in its pool",
      withinMs: 120_000,
    });
    await inApp(from, "pooled", "echo row > /d/row; echo upload > /data/upload");
    expect(await sh(laptop, from, "/srv", `skep stack export -q -o ${archiveOf("pooled")} pooled 2>&1`)).toBe("");
    await deployArchive("pooled");
    expect(await inApp(to, "pooled", "cat /d/row /data/upload")).toBe("row\nupload\n");
  });

  test("of a stopped stack needs no space for a copy", async () => {
    await sh(laptop, from, "/srv/full", `${fileWith("/tmp")}\nskep compose up --wait`);
    const sum = await inApp(from, "full", "head -c 120000000 /dev/urandom > /d/all; md5sum /d/all");
    const line = `skep stack export -q -o ${archiveOf("full")} full`;
    const refusal = await sh(laptop, from, "/srv", `! ${line} 2>&1; ls -A ${laptop.directory} | grep full.tar || true`);
    expect(refusal).toMatch(/The export of a stopped stack needs no space\.\n$/);
    await sh(laptop, from, "/srv", `skep stack stop full; ${line}`);
    await deployArchive("full");
    expect(await inApp(to, "full", "md5sum /d/all")).toBe(sum);
  });
});
