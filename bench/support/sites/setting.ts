// One Node application behind each proxy. All end TLS with the same certificate. Traefik and Caddy get their best case: a
// host without Skep, and a plain bridge to the application.

import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { hostEnv } from "../../../test/e2e/support/daemon.ts";
import { layBusybox, layProgram } from "../../../test/e2e/support/images.ts";
import { type Host, type Hosts, type Image, nodeWeb } from "../../../test/e2e/support/index.ts";
import { Visitor } from "../../../test/e2e/support/site-traffic/index.ts";
import { nginxImage, traefikImage } from "../../../test/e2e/support/stand-ins.ts";
import { programPath } from "../../../test/support/programs.ts";
import type { Version } from "../side.ts";

export const siteName = "app.sites.test";
export const ports = { Skep: 443, Traefik: 8443, Caddy: 9443 };
const firstFloorPort = 7443;

/** `nginx` is the only kind of site with another server, which can be reloaded. See `startFloor` for `floor`. */
export type Kind = "app" | "gzip" | "allowlist" | "logged" | "nginx" | "floor";
type SkepKind = Exclude<Kind, "floor">;
const commonKinds = ["app", "gzip", "allowlist"] as const;

/** A `haproxy` program. */
export interface Build {
  readonly path: string;
  readonly version: string;
}

export interface Side {
  readonly name: string;
  readonly kind: Kind;
  /** Absent: the side runs no HAProxy. */
  readonly build?: Build;
  readonly host: Host;
  readonly url: string;
}

export interface Setting {
  readonly sides: readonly Side[];
  readonly builds: readonly Build[];
  /** It runs the checkout with the first HAProxy. */
  readonly host: Host;
  readonly peerHost: Host;
  readonly visitor: Visitor;
  /** A chain and its key for `*.sites.test`. */
  readonly bundle: string;
}

const caddyImage: Image = {
  name: "caddy:latest",
  changes: ['CMD ["/bin/caddy", "run", "--config", "/Caddyfile"]'],
  recipe: "caddy-1",
  async fill(root) {
    await layBusybox(root);
    for (const name of ["caddy", "bash"])
      await layProgram(root, name === "bash" ? "/bin/bash" : programPath(name), `bin/${name}`);
  },
};

const nginx = nginxImage("nginx:latest");
const pem = "/run/secrets/tls";

export const pageBytes = 1_024;
const page = Array.from({ length: 60 }, (_, at) => `<li>Item ${(at * 7_919) % 1_000}</li> `)
  .join("")
  .slice(0, pageBytes);

/** client.mjs expects the short body, and sliced.lua the header. */
const server = `http.createServer((request, response) => request.resume().on("end", () => {
  if (request.url === "/page") response.setHeader("content-type", "text/html").end("${page}");
  else response.setHeader("Id", request.url.slice("/?id=".length)).end("app 5");
})).listen({ port: 80, backlog: 4096 })`;
const app = [nodeWeb.name, "node", "-e", server];

const nginxPath = "/etc/nginx/conf.d/app.conf";
const nginxConfig = `server { listen 80 backlog=4096; keepalive_requests 1000000; return 200 "${page}"; }`;

/** It admits every IPv4 client, but only after a lookup. */
const allowed = "0.0.0.0/1,128.0.0.0/1";

const router = (kind: Kind, middlewares: readonly string[], service = "app") => ({
  [kind]: { rule: `Host(\`${kind}.sites.test\`)`, service, middlewares, tls: {} },
});
const balancerOf = (name: string) => ({ loadBalancer: { servers: [{ url: `http://${name}:80` }] } });

const traefikConfig = JSON.stringify({
  http: {
    routers: {
      ...router("app", []),
      ...router("gzip", ["gzip"]),
      ...router("allowlist", ["allowlist"]),
      ...router("nginx", [], "nginx"),
    },
    middlewares: { gzip: { compress: {} }, allowlist: { ipAllowList: { sourceRange: allowed.split(",") } } },
    services: { app: balancerOf("app"), nginx: balancerOf("nginx") },
  },
  tls: { certificates: [{ certFile: pem, keyFile: pem }] },
});

/** With its default of 32 idle connections, Caddy would keep opening new ones. */
const caddySite = (kind: Kind, directives: string, service = "app"): string => `https://${kind}.sites.test:443 {
  tls ${pem} ${pem}
  ${directives}
  reverse_proxy ${service}:80 {
    transport http {
      keepalive_idle_conns_per_host 200
    }
  }
}
`;

const caddyConfig = [
  "{\n  admin off\n  auto_https off\n  ocsp_stapling off\n}\n",
  caddySite("app", ""),
  caddySite("gzip", "encode gzip"),
  caddySite("allowlist", `@stranger not remote_ip ${allowed.replace(",", " ")}\n  respond @stranger 403`),
  caddySite("nginx", "", "nginx"),
].join("");

/** Each pair of a version and a HAProxy gets a host of its own. The last host has the peers. */
export async function setUp(
  hosts: Hosts,
  versions: readonly Version[],
  builds: readonly Build[],
  hasPeers: boolean,
): Promise<Setting> {
  const visitor = await Visitor.start(hosts);
  const bundle = visitor.authority.bundle(["*.sites.test"]);
  const pairs = builds.flatMap((build, at) =>
    versions.map(
      (version): Pair => ({ version, build, kinds: at === 0 ? [...commonKinds, "logged", "nginx"] : commonKinds }),
    ),
  );
  const peerHost = hosts.host(pairs.length + 1);
  const ours = pairs.map((pair, at) => startSkep(hosts.host(at + 1), pair, bundle));
  const sides = (await Promise.all([...ours, hasPeers ? startPeers(peerHost, bundle) : []])).flat();
  for (const [at, build] of hasPeers ? builds.entries() : [])
    sides.push(await startFloor(peerHost, build, firstFloorPort + at, bundle));
  // wrk and h2load take the name for TLS from their URL.
  const names = join(visitor.directory, "hosts");
  writeFileSync(names, sides.map((side) => `${side.host.address} ${new URL(side.url).hostname}\n`).join(""));
  await visitor.machine.run(["mount", "--bind", names, "/etc/hosts"]);
  for (const side of sides) await visitor.untilServed(side.host, side.url);
  return { sides, builds, host: hosts.host(1), peerHost, visitor, bundle };
}

interface Pair {
  readonly version: Version;
  readonly build: Build;
  readonly kinds: readonly SkepKind[];
}

/** Makes the host a swarm with one service for each kind of site. */
async function startSkep(host: Host, { version, build, kinds }: Pair, bundle: string): Promise<readonly Side[]> {
  const isCheckout = version.name === "skep";
  if (kinds.includes("nginx")) await host.importImage(nginx);
  host.daemon.program = ["env", `PATH=${dirname(build.path)}:${hostEnv["PATH"]}`, ...version.program];
  await host.startDaemon();
  await host.skep(["swarm", "init", "--advertise-addr", host.address, "--dispatcher-heartbeat", "20s"]);
  await host.skep(["network", "create", "-d", "overlay", "web"]);
  await host.skep(["secret", "create", "tls", "-"], { input: bundle });
  await host.skep(["config", "create", "nginx", "-"], { input: nginxConfig });
  const more = {
    app,
    logged: app,
    gzip: ["--label=skep.http.compress=true", ...app],
    allowlist: [`--label=skep.http.allow=${allowed}`, ...app],
    nginx: [`--config=source=nginx,target=${nginxPath}`, nginx.name],
  };
  const start = async (kind: SkepKind): Promise<Side> => {
    const site = `${kind}-${host.number}.sites.test`;
    const routes = host.number === 1 && kind === "app" ? `${site}:80,${siteName}:80` : `${site}:80`;
    const labels = [`skep.http=${routes}`, "skep.http.certificate=tls", `skep.http.log=${kind === "logged"}`];
    const flags = ["--name", kind, "--network=web", ...labels.map((label) => `--label=${label}`)];
    await host.skep(["service", "create", "-d", ...flags, ...more[kind]]);
    return { name: isCheckout ? "Skep" : version.name, kind, build, host, url: `https://${site}/` };
  };
  return await Promise.all(kinds.map(start));
}

async function startPeers(host: Host, bundle: string): Promise<readonly Side[]> {
  for (const image of [nginx, traefikImage("traefik:latest"), caddyImage]) await host.importImage(image);
  await host.docker(["network", "create", "web"], { to: "engine" });
  const run = async (name: string, files: Readonly<Record<string, string>>, words: readonly string[]) => {
    const mounts = Object.entries(files).map(([target, text], at) => {
      const source = join(host.directory, `${name}-${at}`);
      writeFileSync(source, text);
      return `--volume=${source}:${target}:ro`;
    });
    await host.docker(["run", "-d", "--name", name, "--network=web", ...mounts, ...words], { to: "engine" });
  };
  await run("app", {}, app);
  await run("nginx", { [nginxPath]: nginxConfig }, [nginx.name]);
  const start = async (name: "Traefik" | "Caddy", isLogged: boolean, files: object, words: readonly string[]) => {
    const port = ports[name] + Number(isLogged);
    await run(`peer-${port}`, { [pem]: bundle, ...files }, [`--publish=${port}:443`, ...words]);
    const urlOf = (kind: Kind): string => `https://${isLogged ? "app" : kind}.sites.test:${port}/`;
    const kinds: readonly Kind[] = isLogged ? ["logged"] : [...commonKinds, "nginx"];
    return kinds.map((kind): Side => ({ name, kind, host, url: urlOf(kind) }));
  };
  const traefik = ["traefik", "--entrypoints.tls.address=:443", "--providers.file.filename=/sites.yaml"];
  const traefikFile = { "/sites.yaml": traefikConfig };
  const loggingCaddy = caddyConfig.replace("  tls", "  log {\n output file /access.log\n }\n  tls");
  // The access logs go to a file, which spares the peers the engine's log.
  const started = await Promise.all([
    start("Traefik", false, traefikFile, traefik),
    start("Traefik", true, traefikFile, [...traefik, "--accesslog.filepath=/access.log"]),
    start("Caddy", false, { "/Caddyfile": caddyConfig }, ["caddy"]),
    start("Caddy", true, { "/Caddyfile": loggingCaddy }, ["caddy"]),
  ]);
  return started.flat();
}

/**
 * The least that a new connection for each request can cost: HAProxy without any rule or balancer, in front of the
 * peers' application.
 */
async function startFloor(host: Host, build: Build, port: number, bundle: string): Promise<Side> {
  const inspect = ["inspect", "-f", "{{.NetworkSettings.Networks.web.IPAddress}}", "app"];
  const ip = (await host.docker(inspect, { to: "engine" })).stdout.trim();
  const path = join(host.directory, `floor-${port}`);
  const proxy = [
    "mode http",
    "option http-server-close",
    "http-reuse never",
    `bind :${port} ssl crt ${path}.pem alpn h2,http/1.1`,
    `server app ${ip}:80`,
  ];
  writeFileSync(`${path}.pem`, bundle);
  writeFileSync(`${path}.cfg`, ["global", "maxconn 500", "listen app", ...proxy, ""].join("\n"));
  await host.start([build.path, "-f", `${path}.cfg`], `${path}.log`);
  return { name: "floor: plain HAProxy", kind: "floor", build, host, url: `https://app.sites.test:${port}/` };
}
