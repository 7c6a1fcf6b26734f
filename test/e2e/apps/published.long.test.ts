// Installs published applications on three hosts, from a directory that no node has. One small image stands in for all
// of theirs, so this checks mounts, names, placement and data, but not the programs.

import { chmodSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { StackService } from "../../../src/compose/index.js";
import { load } from "../../compose/support.js";
import { writeTree } from "../../support/project-files.js";
import { type PublishedApp, publishedApps } from "../../support/published-apps.js";
import { layFile } from "../support/apps/files.js";
import { skepProgram } from "../support/daemon.js";
import { layBusybox, layProgram } from "../support/images.js";
import { type Hosts, type Image, startHosts } from "../support/index.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { sh } from "../support/peers.js";
import { setHeartbeat, startSwarm, untilRunning } from "../support/swarm.js";

const server = '#!/bin/sh\n[ -z "$FINISHES" ] || exit 0\ntrap "exit 0" TERM\nsleep 9000 & wait\n';
const servers =
  "serve bin/minio bin/redis-server bin/python3 cron.sh entrypoint.sh docker-entrypoint.sh app/bin/migrate usr/local/bin/backup.sh usr/bin/geoipupdate docker/entrypoints/rails.sh";
/** The programs of health checks. */
const checks = "pg_isready redis-cli curl wget mc node imgproxy nc ps";

const standIn: Image = {
  name: "stand-in:latest",
  changes: ['ENTRYPOINT ["/serve"]'],
  recipe: "stand-in-1",
  async fill(root) {
    await layBusybox(root);
    for (const path of servers.split(" ")) layFile(root, path, server, 0o755);
    layFile(root, "bin/bash", '#!/bin/sh\ncase "$2" in *entrypoint*) exec /serve; esac\n', 0o755);
    for (const name of checks.split(" "))
      layFile(root, `usr/bin/${name}`, "#!/bin/sh\necho OK PONG imok sidekiq 6\n", 0o755);
    // Busybox's shell would prefer its own wget, nc and ps.
    rmSync(join(root, "bin/sh"));
    await layProgram(root, "/bin/sh", "bin/sh");
  },
};

let hosts: Hosts;
/** By published port: the last test that has asked for it. */
const portUsers = new Map<number | undefined, Promise<unknown>>();

onRealHosts("published applications", () => {
  describe.skipIf(publishedApps.length === 0)("from a laptop", () => {
    beforeAll(async () => {
      hosts = await startHosts(3, { images: [standIn] });
      for (const host of hosts.all) await sh(host, "mount -t tmpfs tmpfs /srv");
      await startSwarm(hosts);
      await setHeartbeat(hosts.host(1), "4s");
      for (const { name } of hosts.all)
        await hosts.host(1).skep(["node", "update", "--allow", "privileged,devices", name]);
    });
    afterAll(() => hosts?.end());

    test("a server without a restart policy returns after docker stop, although it exits with 0", async () => {
      const input = "services: {web: {image: stand-in, pull_policy: never}}";
      await hosts.host(1).skep("compose -p plain -f - up --wait".split(" "), { input });
      const running = async () => (await untilRunning(hosts, "plain_web", 1, 60_000)).containers[0];
      const first = await running();
      await hosts.host(Number(first?.host.slice(1))).docker(["stop", first?.id ?? ""], { to: "engine" });
      expect((await running())?.id).not.toBe(first?.id);
    });

    test.concurrent.each(publishedApps)(
      "$name is installed, replaced and dumped",
      { timeout: 1_800_000 },
      async (app) => {
        const { services } = await (await load(app.texts, { name: app.name })).stack("compose");
        const ports = services.flatMap(({ spec }) => spec.EndpointSpec?.Ports ?? []).map((each) => each.PublishedPort);
        const done = Promise.allSettled(ports.flatMap((port) => portUsers.get(port) ?? [])).then(async () => {
          const compose = await checkOut(app, services);
          try {
            await followInstructions(app, services, compose);
          } finally {
            await compose("down");
          }
        });
        for (const port of ports) portUsers.set(port, done);
        await done;
      },
    );
  });
});

type Compose = (words: string, ...more: readonly string[]) => Promise<string>;

async function followInstructions(app: PublishedApp, services: readonly StackService[], compose: Compose) {
  const [key, path] = app.data;
  const untracked = [...(app.ignored ?? []), ...(app.hasNoGit ? ["."] : [])];
  const flags = ["--pull=never", ...untracked.map((each) => `--send-untracked=${each}`)].join(" ");
  if (app.setup) await compose(`run --rm -T -e FINISHES=1 ${flags} ${app.setup}`);
  await compose(`up --wait ${flags}`);
  const placed = await Promise.all(
    hosts.all.map((host) => host.containers([`com.docker.stack.namespace=${app.name}`])),
  );
  expect(placed.map(({ length }) => length).filter(Boolean)).toEqual([services.length - (app.finishes?.length ?? 0)]);
  const home = hosts.host(placed.findIndex(({ length }) => length > 0) + 1);
  for (const { name, spec } of services) {
    const id = placed.flat().find(({ labels }) => labels["com.docker.swarm.service.name"] === name)?.id;
    const mounted = (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(({ Source, Target }) =>
      app.files.flatMap((file) =>
        `/app/${file}/`.startsWith(`${Source}/`) ? `${Target}${`/app/${file}`.slice(Source?.length)}` : [],
      ),
    );
    if (id && mounted.length > 0)
      expect((await home.docker(["exec", id, "cat", ...mounted], { to: "engine" })).stdout).toBe(
        server.repeat(mounted.length),
      );
  }
  await compose(`exec -T ${key} sh -c`, `echo row > ${path}/rows`);
  await compose(`up -d --pull=never --force-recreate ${key}`);
  const dump = app.container
    ? (await home.docker(["exec", app.container, "cat", `${path}/rows`], { to: "skep" })).stdout
    : await compose(`exec -T ${key} cat ${path}/rows`);
  expect(dump).toBe("row\n");
}

/** Writes the project, and gives the stand-in the names of its images. */
async function checkOut(app: PublishedApp, services: readonly StackService[]): Promise<Compose> {
  const laptop = hosts.host(1);
  const folder = writeTree(join(laptop.folder, app.name), {
    ...app.texts,
    ...Object.fromEntries(app.files.map((file) => [file, server])),
    ".gitignore": app.ignored?.join("\n") ?? "",
    "compose.override.yaml": `services:\n${services.map((service) => overrideOf(app, service)).join("")}`,
  });
  for (const file of app.files) chmodSync(join(folder, file), 0o755);
  if (!app.hasNoGit) await sh(laptop, `cd ${folder}; git init -q; git add -A`);
  for (const image of new Set(services.map(({ spec }) => spec.TaskTemplate.ContainerSpec?.Image ?? ""))) {
    const [repo = "", tag = "latest"] = image.split(":");
    for (const { engine } of hosts.all) await engine.http.ok("POST", `/images/stand-in/tag?repo=${repo}&tag=${tag}`);
  }
  const enter = `mount -t tmpfs tmpfs /srv; cp -a "$0" /srv; cd /srv/${app.name}; exec "$@"`;
  const skep = [
    "unshare",
    "--mount",
    "sh",
    "-ec",
    enter,
    folder,
    ...skepProgram,
    "-H",
    `unix://${laptop.daemon.socketPath}`,
  ];
  return async (words, ...more) =>
    (await laptop.exec([...skep, "compose", ...words.split(" "), ...more], { timeoutMs: 900_000 })).stdout;
}

/** Test hosts share this machine's limits and root directory, so they can neither raise a limit nor add a system path. */
function overrideOf(app: PublishedApp, { name, spec }: StackService): string {
  const key = name.slice(app.name.length + 1);
  const volumes = (spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
    .filter(({ Source = "" }) => /^\/(lib|etc|usr)\//.test(Source) && !existsSync(Source))
    .map(({ Source, Target }) => `/srv${Source}:${Target}:ro`);
  const environment = app.finishes?.includes(key) ? "FINISHES=1" : "";
  return `  ${key}: {ulimits: !reset {}, volumes: ${JSON.stringify(volumes)}, environment: [${environment}]}\n`;
}
