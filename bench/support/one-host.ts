// `bench rest --alone`: the memory of one idle host that serves one application under a name, through a proxy and an
// overlay network. Docker Swarm needs Traefik for that. The baseline runs the application as a plain container.
//
// The floor adds to it what any build of Skep needs: two Node processes that do nothing, and HAProxy with one route.
// Every side and round has a new host with the same images. The rounds rest side by side.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { busybox, eventually, type Host, startHosts } from "../../test/e2e/support/index.ts";
import { traefikImage } from "../../test/e2e/support/stand-ins.ts";
import { programPath } from "../../test/support/programs.ts";
import { median } from "./cluster.ts";
import { hostMemory } from "./host-memory.ts";
import { align } from "./report.ts";
import { skep, type Version } from "./side.ts";

interface Side {
  readonly name: string;
  /** The target for the overhead, in MiB. */
  readonly atMost?: number;
  start(host: Host): Promise<unknown>;
}

interface Report {
  readonly text: string;
  readonly isMissed: boolean;
}

const overheadMiBMax = 100;
/** Node would keep the extra certificates of a build machine in memory. */
const withoutCertificates = ["env", "-u", "NODE_EXTRA_CA_CERTS", "-u", "SSL_CERT_FILE"];
const site = "rest.test";
const application = ["busybox", "sh", "-c", "echo up > /tmp/index.html; exec httpd -f -p 8000 -h /tmp"];
const createService = "service create --detach --no-resolve-image --network web";
const onEngine = (host: Host, line: string, ...words: string[]) =>
  host.docker([...line.split(" "), ...words], { to: "engine" });

const engineAlone: Side = { name: "engine alone", start: (host) => onEngine(host, "run -d", ...application) };

const dockerWithTraefik: Side = {
  name: "Docker Swarm with Traefik",
  async start(host) {
    await onEngine(host, `swarm init --advertise-addr ${host.address}`);
    await onEngine(host, "network create -d overlay web");
    const route = `--label=traefik.http.routers.app.rule=Host(\`${site}\`)`;
    const port = "--label=traefik.http.services.app.loadbalancer.server.port=8000";
    await onEngine(host, `${createService} --name app --label=traefik.enable=true ${route} ${port}`, ...application);
    const socket = `--mount=type=bind,source=${host.engine.socketPath},target=/var/run/docker.sock`;
    const flags = ["--providers.swarm.exposedByDefault=false", "--entrypoints.web.address=:80"];
    await onEngine(
      host,
      `${createService} --name proxy -p mode=host,published=80,target=80`,
      socket,
      "traefik",
      ...flags,
    );
    await untilServed(host);
  },
};

/** The daemon cannot do without TLS, which pages in more of Node's program. The name server needs only a socket. */
const idlePrograms = [
  `const [psk, ciphers] = [Buffer.alloc(32), "TLS_AES_128_GCM_SHA256"];
   const server = tls.createServer({ ciphers, pskCallback: () => psk }).listen(0, "127.0.0.1", () =>
     tls.connect({ host: "127.0.0.1", port: server.address().port, ciphers,
       pskCallback: () => ({ psk, identity: "a" }), checkServerIdentity() {} }));`,
  'dgram.createSocket("udp4").bind(0, "127.0.0.1")',
];

const floor: Side = {
  name: "floor: two idle Node processes and HAProxy",
  async start(host) {
    const { stdout: id } = await onEngine(host, "run -d", ...application);
    const { stdout: ip } = await onEngine(host, "inspect -f {{.NetworkSettings.Networks.bridge.IPAddress}}", id.trim());
    const config = join(host.directory, "haproxy.cfg");
    writeFileSync(config, `global\n maxconn 100\nlisten app\n mode http\n bind :80\n server app ${ip.trim()}:8000\n`);
    const nodes = idlePrograms.map((text) => [...withoutCertificates, process.execPath, "-e", text]);
    for (const command of [...nodes, [programPath("haproxy"), "-f", config]])
      await host.start(command, join(host.directory, "floor.log"));
    await untilServed(host);
  },
};

const skepWithSite = (version: Version): Side => ({
  name: `${version.name} with a site`,
  ...(version.name === skep.name && { atMost: overheadMiBMax }),
  async start(host) {
    host.daemon.program = launcherOf(version);
    await host.startDaemon();
    await host.skep(["swarm", "init", "--advertise-addr", host.address]);
    await host.skep(["network", "create", "-d", "overlay", "web"]);
    await host.skep([
      ...`${createService} --name app --label=skep.http=http://${site}:8000`.split(" "),
      ...application,
    ]);
    await untilServed(host);
  },
});

/** Starts Skep as on a user's host. */
export function launcherOf({ program }: Version): readonly string[] {
  return [...withoutCertificates, (program.at(-1) ?? "").replace(/\.js$/, "")];
}

export async function measureOneHost(versions: readonly Version[], rounds: number, restMs: number): Promise<Report> {
  const sides = [engineAlone, dockerWithTraefik, floor, ...versions.map(skepWithSite)];
  const starts = Array.from({ length: rounds }, () => Promise.withResolvers<void>());
  const measured = starts.map(async (started, round) => {
    // Rounds start in turn, so that no start times out on a small machine.
    await starts[round - 1]?.promise;
    await using hosts = await startHosts(sides.length, { images: [busybox, traefikImage("traefik:latest")] });
    await Promise.all(sides.map((side, at) => side.start(hosts.host(at + 1))));
    started.resolve();
    await delay(restMs);
    const memory = hosts.all.map(({ engine }) => hostMemory(engine.pid ?? 0));
    // A side whose proxy has ended would look small.
    await Promise.all(hosts.all.slice(1).map(untilServed));
    return memory;
  });
  return report(sides, await Promise.all(measured));
}

function untilServed(host: Host): Promise<unknown> {
  const command = ["curl", "-sm", "5", "--noproxy", "*", "-H", `Host: ${site}`, host.address];
  const isServed = async () => (await host.exec(command, { mayFail: true })).stdout === "up\n";
  return eventually(isServed, { what: `the proxy on ${host.name} answers`, withinMs: 120_000, everyMs: 500 });
}

function report(sides: readonly Side[], rounds: readonly (readonly ReadonlyMap<string, number>[])[]): Report {
  const totalOf = (programs?: ReadonlyMap<string, number>) =>
    [...(programs?.values() ?? [])].reduce((a, b) => a + b, 0);
  const overheadsOf = (at: number) => rounds.map((round) => totalOf(round[at]) - totalOf(round[0]));
  const misses = sides.map(({ atMost }, at) => atMost !== undefined && median(overheadsOf(at)) > atMost);
  const rows = sides.map(({ name, atMost }, at) => {
    const overheads = overheadsOf(at);
    const programs = [...(rounds[0]?.[at]?.keys() ?? [])]
      .map((program) => ({ program, mib: median(rounds.map((round) => round[at]?.get(program) ?? 0)) }))
      .filter(({ mib }) => mib >= 3);
    return [
      name,
      median(rounds.map((round) => totalOf(round[at]))).toFixed(0),
      median(overheads).toFixed(0),
      `${Math.min(...overheads).toFixed(0)} to ${Math.max(...overheads).toFixed(0)}`,
      atMost === undefined ? "" : `≤ ${atMost} ${misses[at] ? "MISSED" : "met"}`,
      programs.map(({ program, mib }) => `${program} ${mib.toFixed(0)}`).join(", "),
    ];
  });
  const head = ["MiB, median of rounds", "host", "overhead", "its range", "target", "programs from 3 MiB"];
  return { text: align([head, ...rows]), isMissed: misses.includes(true) };
}
