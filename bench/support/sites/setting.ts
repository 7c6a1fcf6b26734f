// One host with one application behind four proxies, and without any. All end TLS with the same certificate. All but
// Skep have host ports, which spares them the routing mesh. An earlier commit has a host of its own.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { layBusybox, layProgram } from "../../../test/e2e/support/images.js";
import type { Host, Hosts, Image } from "../../../test/e2e/support/index.js";
import { Visitor } from "../../../test/e2e/support/site-traffic/index.js";
import { nginxImage, traefikImage } from "../../../test/e2e/support/stand-ins.js";
import { programPath } from "../../../test/support/programs.js";
import type { Version } from "../beside.js";

export const siteName = "app.sites.test";
export const ports = { Skep: 443, Traefik: 8443, Caddy: 9443, "plain HAProxy": 6443, "no proxy": 7443 };
/** The same proxies with their access logs. They write to a file, which spares them the engine's log. */
const loggingPorts = { Traefik: 8444, Caddy: 9444 };

export interface Side {
  readonly name: string;
  readonly logs: boolean;
  readonly host: Host;
  readonly url: string;
}

export interface Setting {
  readonly sides: readonly Side[];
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

const haproxyImage: Image = {
  name: "plain-haproxy:latest",
  changes: ['CMD ["/bin/haproxy", "-f", "/haproxy.cfg"]'],
  recipe: "plain-haproxy-1",
  async fill(root) {
    await layBusybox(root);
    await layProgram(root, programPath("haproxy"), "bin/haproxy");
  },
};

export const images = [nginxImage("nginx:latest"), traefikImage("traefik:latest"), caddyImage, haproxyImage];

const nginxPath = "/etc/nginx/conf.d/app.conf";
const pem = "/run/secrets/tls";

/** client.mjs expects this body, and sliced.lua this header. */
const nginxConfig =
  'server { listen 80 backlog=4096; keepalive_requests 1000000; add_header Id $arg_id; return 200 "app 5"; }';

/** The same application ends TLS itself. No proxy can be faster than that. */
const directConfig = nginxConfig.replace(
  "80 backlog=4096;",
  `443 ssl backlog=4096; ssl_certificate ${pem}; ssl_certificate_key ${pem};`,
);

const traefikConfig = JSON.stringify({
  http: {
    routers: { app: { rule: `Host(\`${siteName}\`)`, service: "app", tls: {} } },
    services: { app: { loadBalancer: { servers: [{ url: "http://app:80" }] } } },
  },
  tls: { certificates: [{ certFile: pem, keyFile: pem }] },
});

/** With its default of 32 idle connections, Caddy would keep opening new ones. */
const caddyConfig = `{
  admin off
  auto_https off
  ocsp_stapling off
}
https://${siteName}:443 {
  tls ${pem} ${pem}
  reverse_proxy app:80 {
    transport http {
      keepalive_idle_conns_per_host 200
    }
  }
}
`;

/** The floor: it has no rules, keeps its connections for ever, and lets clients repeat requests. */
const haproxyConfig = `global
  maxconn 1000
listen app
  mode http
  timeout connect 2s
  timeout client 1m
  timeout server 1m
  http-reuse always
  bind :443 ssl crt ${pem}
  server app app:80
`;

export async function setUp(hosts: Hosts, versions: readonly Version[]): Promise<Setting> {
  const host = hosts.host(1);
  const visitor = await Visitor.start(hosts);
  const bundle = visitor.authority.bundle(["*.sites.test"]);
  const ours = await Promise.all(versions.map((version, at) => startSkep(hosts.host(at + 1), version, bundle)));
  const sides = [...ours.flat(), ...(await startPeers(host))];
  // wrk takes the name for TLS from its URL.
  const names = join(visitor.folder, "hosts");
  writeFileSync(names, sides.map((side) => `${side.host.address} ${new URL(side.url).hostname}\n`).join(""));
  await visitor.machine.run(["mount", "--bind", names, "/etc/hosts"]);
  for (const side of sides) await visitor.untilServed(side.host, side.url);
  return { sides, host, visitor, bundle };
}

/** Makes the host a swarm that serves the application twice: without an access log, and with one. */
async function startSkep(host: Host, { name, program }: Version, bundle: string): Promise<readonly Side[]> {
  const isCheckout = host.number === 1;
  host.daemon.program = program;
  await host.startDaemon();
  await host.skep(["swarm", "init", "--advertise-addr", host.address, "--dispatcher-heartbeat", "20s"]);
  await host.skep(["network", "create", "-d", "overlay", "web"]);
  await host.skep(["secret", "create", "tls", "-"], { input: bundle });
  const start = async (service: string, logs: boolean): Promise<Side> => {
    const site = `${service}${isCheckout ? "" : "-earlier"}.sites.test`;
    const labels = [`skep.http=${site}:80`, "skep.http.certificate=tls", `skep.http.log=${logs}`];
    const flags = ["--replicas=2", ...labels.map((label) => `--label=${label}`)];
    await create(host, service, { path: nginxPath, text: nginxConfig }, [...flags, "nginx"]);
    return { name: isCheckout ? "Skep" : name, logs, host, url: `https://${site}/` };
  };
  return await Promise.all([start("app", false), start("logged", true)]);
}

function startPeers(host: Host): Promise<readonly Side[]> {
  const start = async (name: keyof typeof ports, config: Config, words: readonly string[], port = ports[name]) => {
    const flags = ["--secret", "tls", "-p", `mode=host,published=${port},target=443`];
    await create(host, `peer-${port}`, config, [...flags, ...words]);
    return { name, logs: port !== ports[name], host, url: `https://${siteName}:${port}/` };
  };
  const traefik = ["traefik", "--entrypoints.tls.address=:443", "--providers.file.filename=/sites.yaml"];
  const traefikFile = { path: "/sites.yaml", text: traefikConfig };
  const loggingCaddy = caddyConfig.replace("  tls", "  log {\n output file /access.log\n }\n  tls");
  return Promise.all([
    start("Traefik", traefikFile, traefik),
    start("Traefik", traefikFile, [...traefik, "--accesslog.filepath=/access.log"], loggingPorts.Traefik),
    start("Caddy", { path: "/Caddyfile", text: caddyConfig }, ["caddy"]),
    start("Caddy", { path: "/Caddyfile", text: loggingCaddy }, ["caddy"], loggingPorts.Caddy),
    start("plain HAProxy", { path: "/haproxy.cfg", text: haproxyConfig }, ["plain-haproxy"]),
    start("no proxy", { path: nginxPath, text: directConfig }, ["nginx"]),
  ]);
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
