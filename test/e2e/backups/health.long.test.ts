// The engine calls a container unhealthy from a pause until its next check. A project's own Traefik must not see that
// after a backup. The site is checked only once, and the database often, which makes Traefik look again.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import { StorageServer } from "../support/bucket.ts";
import { asRoot, busybox, eventually, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { startSwarm } from "../support/swarm.ts";

const withinMs = 180_000;
const socket = "/var/run/docker.sock";
const writes = "while :; do date > /d/new; mv /d/new /d/index.html; sleep 0.1; done";

const project = () => ({
  services: {
    traefik: {
      image: busybox.name,
      command: ["/traefik", "--providers.docker.exposedByDefault=false", "--global.checkNewVersion=false"],
      // The program is too large to import quickly.
      volumes: [`${programPath("traefik")}:/traefik:ro`, "/lib:/lib:ro", "/lib64:/lib64:ro", `${socket}:${socket}`],
      ports: [{ target: 80, published: 8080, mode: "host" }],
    },
    web: {
      image: busybox.name,
      command: ["sh", "-c", `httpd -h /d; ${writes}`],
      volumes: ["pages:/d"],
      healthcheck: { test: "true", interval: "1h", start_period: "1m", start_interval: "1s" },
      labels: {
        "traefik.enable": "true",
        "traefik.http.routers.web.rule": "PathPrefix(`/`)",
        "traefik.http.services.web.loadbalancer.server.port": "80",
      },
    },
    db: {
      image: busybox.name,
      command: ["sh", "-c", writes],
      volumes: ["rows:/d"],
      healthcheck: { test: "true", interval: "5s" },
    },
  },
  volumes: { pages: {}, rows: {} },
});

onRealHosts(...needs(["restic", "rclone", "rsync", "traefik"], "a backup's pause", { timeout: 3 * withinMs }), () => {
  test("leaves a site on the project's Traefik, and its container healthy", async () => {
    await using hosts = await startHosts(1, { images: [asRoot(busybox)] });
    const host = hosts.host(1);
    const skep = async (line: string) => (await host.skep(line.split(" "), { timeoutMs: withinMs })).stdout;
    const until = (what: string, look: () => Promise<unknown>) => eventually(look, { what, withinMs, everyMs: 500 });
    const curl = async (...args: string[]) =>
      (await host.exec(["curl", "-s", "--noproxy", "*", "-m", "20", ...args], { mayFail: true })).stdout;
    const status = () => curl("-o", "/dev/null", "-w", "%{http_code}", "http://127.0.0.1:8080/");
    const docker = async (...args: string[]) => (await host.docker(args, { to: "skep" })).stdout.trim();
    const idOf = (name: string) => docker("ps", "-q", "--filter", `label=com.docker.compose.service=${name}`);
    const engineHealth = async (id: string) =>
      (await host.docker(["inspect", "--format", "{{.State.Health.Status}}", id], { to: "engine" })).stdout.trim();
    const [{ url, envFile }] = await Promise.all([
      StorageServer.start(hosts).then((server) => server.startRest()),
      startSwarm(hosts),
    ]);
    const file = join(host.directory, "compose.yaml");
    writeFileSync(file, JSON.stringify(project()));
    await skep(`compose -f ${file} -p shop up --wait`);
    await until("Traefik serves the site", async () => (await status()) === "200");
    const web = await idOf("web");
    const db = await idOf("db");
    const reported = async () => ({
      inspected: await docker("inspect", "--format", "{{.State.Health.Status}}", web),
      listed: /\((.*)\)/.exec(await docker("ps", "--filter", `id=${web}`, "--format", "{{.Status}}"))?.[1],
      isHealthy: (await docker("ps", "-q", "--filter", "health=healthy")).includes(web),
      isUnhealthy: (await docker("ps", "-q", "--filter", "health=unhealthy")).includes(web),
    });
    const healthy = { inspected: "healthy", listed: "healthy", isHealthy: true, isUnhealthy: false };

    await skep(`backup init ${url} --env-file ${envFile}`);
    const states = new Set<string>();
    let output: string | undefined;
    const running = skep("backup run -q").then(
      (text) => (output = text),
      (error: unknown) => (output = String(error)),
    );
    while (output === undefined) {
      const { json } = await host.daemon.http.ok("GET", `/containers/${web}/json`);
      states.add((json as { State: { Status: string } }).State.Status);
      await setTimeout(10);
    }
    expect([await running, [...states]]).toEqual([expect.stringContaining("paused for"), ["running"]]);
    await until("the database is checked again", async () => (await engineHealth(db)) === "healthy");
    const statuses: string[] = [];
    for (let count = 0; count < 20; count++) {
      statuses.push(await status());
      await setTimeout(300);
    }
    expect([await engineHealth(web), statuses.filter((each) => each !== "200")]).toEqual(["unhealthy", []]);
    expect(await reported()).toEqual(healthy);

    await host.killDaemon();
    await host.startDaemon();
    expect(await reported()).toEqual(healthy);

    await host.engine.http.ok("POST", `/containers/${web}/pause`);
    expect(await reported()).toEqual({ inspected: "unhealthy", listed: "Paused", isHealthy: false, isUnhealthy: true });
  });
});
