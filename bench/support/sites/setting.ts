// One host with one application behind four proxies, and without any. All end TLS with the same certificate. All but
// Skep have host ports, which spares them the routing mesh.

import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { hostEnv } from "../../../test/e2e/support/daemon.js";
import { layBusybox, layProgram } from "../../../test/e2e/support/images.js";
import type { Host, Hosts, Image } from "../../../test/e2e/support/index.js";
import { Visitor } from "../../../test/e2e/support/site-traffic/index.js";
import { nginxImage, traefikImage } from "../../../test/e2e/support/stand-ins.js";
import { programPath } from "../../../test/support/programs.js";
import type { Version } from "../side.js";

export const siteName = "app.sites.test";
export const ports = { Skep: 443, Traefik: 8443, Caddy: 9443, floors: 6443, direct: 7443 };

const http2Kinds = ["app", "gzip", "allowlist"] as const;
export type Kind = (typeof http2Kinds)[number] | "logged";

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
  readonly host: Host;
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

const haproxyImage = ({ path, version }: Build): Image => ({
  name: `plain-haproxy:${version}`,
  changes: ['CMD ["/bin/haproxy", "-f", "/haproxy.cfg"]'],
  recipe: `plain-haproxy-${version}-2`,
  async fill(root) {
    await layBusybox(root);
    // HAProxy loads libgcc at run time, and only Debian's build lists it.
    for (const each of [programPath("haproxy"), path]) await layProgram(root, each, "bin/haproxy");
  },
});

export const siteImages = [nginxImage("nginx:latest")];

/** Only the first host needs them. */
export const peerImages = (builds: readonly Build[]): readonly Image[] => [
  traefikImage("traefik:latest"),
  caddyImage,
  ...builds.map(haproxyImage),
];

const nginxPath = "/etc/nginx/conf.d/app.conf";
const pem = "/run/secrets/tls";

export const pageBytes = 1_024;
const page = Array.from({ length: 60 }, (_, at) => `<li>Item ${(at * 7_919) % 1_000}</li> `)
  .join("")
  .slice(0, pageBytes);

/** client.mjs expects the short body, and sliced.lua the header. */
const nginxConfig = `server {
  listen 80 backlog=4096; keepalive_requests 1000000; add_header Id $arg_id;
  location / { return 200 "app 5"; }
  location = /page { default_type text/html; return 200 "${page}"; }
}`;

/** The same application ends TLS itself. No proxy can be faster than that. */
const directConfig = nginxConfig.replace(
  "80 backlog=4096;",
  `443 ssl backlog=4096; ssl_certificate ${pem}; ssl_certificate_key ${pem};`,
);

/** It admits every IPv4 client, but only after a lookup. */
const allowed = "0.0.0.0/1,128.0.0.0/1";

const router = (kind: Kind, middlewares: readonly string[]) => ({
  [kind]: { rule: `Host(\`${kind}.sites.test\`)`, service: "app", middlewares, tls: {} },
});

const traefikConfig = JSON.stringify({
  http: {
    routers: { ...router("app", []), ...router("gzip", ["gzip"]), ...router("allowlist", ["allowlist"]) },
    middlewares: { gzip: { compress: {} }, allowlist: { ipAllowList: { sourceRange: allowed.split(",") } } },
    services: { app: { loadBalancer: { servers: [{ url: "http://app:80" }] } } },
  },
  tls: { certificates: [{ certFile: pem, keyFile: pem }] },
});

/** With its default of 32 idle connections, Caddy would keep opening new ones. */
const caddySite = (kind: Kind, directives: string): string => `https://${kind}.sites.test:443 {
  tls ${pem} ${pem}
  ${directives}
  reverse_proxy app:80 {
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
].join("");

/**
 * The floor: it has almost no rules, but like Skep opens a new connection for each request. With the hop, a second
 * frontend sees each response before the first one compresses it.
 */
const haproxyConfig = `global
  maxconn 1000
defaults
  mode http
  timeout connect 2s
  timeout client 1m
  timeout server 1m
  default-server pool-max-conn 0 max-reuse 0
listen app
  bind :443 ssl crt ${pem} alpn h2,http/1.1
  http-request deny if { hdr_beg(host) allowlist } !{ src ${allowed.replace(",", " ")} }
  use_backend gzip if { hdr_beg(host) gzip }
  use_backend hop if { hdr_beg(host) hop }
  server app app:80
backend gzip
  compression algo gzip
  server app app:80
backend hop
  compression algo gzip
  server inner abns@inner
listen inner
  bind abns@inner
  server app app:80
`;

/** The first host has the checkout, the first HAProxy and the peers. Each other pair gets a host of its own. */
export async function setUp(hosts: Hosts, versions: readonly Version[], builds: readonly Build[]): Promise<Setting> {
  const host = hosts.host(1);
  const visitor = await Visitor.start(hosts);
  const bundle = visitor.authority.bundle(["*.sites.test"]);
  const pairs = builds.flatMap((build) => versions.map((version) => ({ version, build })));
  const ours = await Promise.all(pairs.map((pair, at) => startSkep(hosts.host(at + 1), pair, bundle)));
  const sides = [...ours.flat(), ...(await startPeers(host, builds))];
  // wrk and h2load take the name for TLS from their URL.
  const names = join(visitor.directory, "hosts");
  writeFileSync(names, sides.map((side) => `${side.host.address} ${new URL(side.url).hostname}\n`).join(""));
  await visitor.machine.run(["mount", "--bind", names, "/etc/hosts"]);
  for (const side of sides) await visitor.untilServed(side.host, side.url);
  return { sides, builds, host, visitor, bundle };
}

/** Makes the host a swarm that serves the application once for each kind of site. */
async function startSkep(host: Host, { version, build }: { version: Version; build: Build }, bundle: string) {
  host.daemon.program = ["env", `PATH=${dirname(build.path)}:${hostEnv["PATH"]}`, ...version.program];
  await host.startDaemon();
  await host.skep(["swarm", "init", "--advertise-addr", host.address, "--dispatcher-heartbeat", "20s"]);
  await host.skep(["network", "create", "-d", "overlay", "web"]);
  await host.skep(["secret", "create", "tls", "-"], { input: bundle });
  const more = { app: [], logged: [], gzip: ["skep.http.compress=true"], allowlist: [`skep.http.allow=${allowed}`] };
  const start = async (kind: Kind): Promise<Side> => {
    const site = `${kind}${host.number === 1 ? "" : `-${host.number}`}.sites.test`;
    const labels = [`skep.http=${site}:80`, "skep.http.certificate=tls", `skep.http.log=${kind === "logged"}`];
    const flags = ["--replicas=2", ...[...labels, ...more[kind]].map((label) => `--label=${label}`)];
    await create(host, kind, { path: nginxPath, text: nginxConfig }, [...flags, "nginx"]);
    return { name: version.name === "skep" ? "Skep" : version.name, kind, build, host, url: `https://${site}/` };
  };
  return await Promise.all([...http2Kinds, "logged" as const].map(start));
}

async function startPeers(host: Host, builds: readonly Build[]): Promise<readonly Side[]> {
  const start = async (
    name: string,
    port: number,
    kinds: readonly Kind[],
    config: Config,
    words: readonly string[],
  ) => {
    const flags = ["--secret", "tls", "-p", `mode=host,published=${port},target=443`];
    await create(host, `peer-${port}`, config, [...flags, ...words]);
    const urlOf = (kind: Kind): string => `https://${kind === "logged" ? "app" : kind}.sites.test:${port}/`;
    return kinds.map((kind): Side => ({ name, kind, host, url: urlOf(kind) }));
  };
  const startFloor = async (build: Build, at: number) => {
    const config = { path: "/haproxy.cfg", text: haproxyConfig };
    const sides = await start("plain HAProxy", ports.floors + at, http2Kinds, config, [haproxyImage(build).name]);
    const url = `https://hop.sites.test:${ports.floors + at}/`;
    const withHop: Side = { name: "plain HAProxy with a hop", kind: "gzip", host, url };
    return [...sides, withHop].map((side) => ({ ...side, build }));
  };
  const traefik = ["traefik", "--entrypoints.tls.address=:443", "--providers.file.filename=/sites.yaml"];
  const traefikFile = { path: "/sites.yaml", text: traefikConfig };
  const loggingCaddy = caddyConfig.replace("  tls", "  log {\n output file /access.log\n }\n  tls");
  // The access logs go to a file, which spares the peers the engine's log.
  const started = await Promise.all([
    start("Traefik", ports.Traefik, http2Kinds, traefikFile, traefik),
    start("Traefik", ports.Traefik + 1, ["logged"], traefikFile, [...traefik, "--accesslog.filepath=/access.log"]),
    start("Caddy", ports.Caddy, http2Kinds, { path: "/Caddyfile", text: caddyConfig }, ["caddy"]),
    start("Caddy", ports.Caddy + 1, ["logged"], { path: "/Caddyfile", text: loggingCaddy }, ["caddy"]),
    ...builds.map(startFloor),
    start("no proxy", ports.direct, ["app"], { path: nginxPath, text: directConfig }, ["nginx"]),
  ]);
  return started.flat();
}

interface Config {
  readonly path: string;
  readonly text: string;
}

async function create(host: Host, name: string, { path, text }: Config, words: readonly string[]): Promise<void> {
  await host.skep(["config", "create", name, "-"], { input: text });
  const common = ["--name", name, "--network", "web", "--config", `source=${name},target=${path}`];
  await host.skep(["service", "create", "-d", ...common, ...words]);
}
