// One host with one application behind three proxies, and without any. All end TLS with the same certificate. All but
// Skep have host ports, which spares them the routing mesh.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { layBusybox, layProgram } from "../../../test/e2e/support/images.js";
import type { Host, Hosts, Image } from "../../../test/e2e/support/index.js";
import { Visitor } from "../../../test/e2e/support/site-traffic/index.js";
import { nginxImage, traefikImage } from "../../../test/e2e/support/stand-ins.js";
import { startSwarm } from "../../../test/e2e/support/swarm.js";
import { programPath } from "../../../test/support/programs.js";

export const siteName = "app.sites.test";
export const ports = { Skep: 443, Traefik: 8443, Caddy: 9443, "no proxy": 7443 };
/** The same proxies with their access logs. Traefik and Caddy write to a file, which spares them the engine's log. */
export const loggingPorts = { "Skep with its log": 443, "Traefik with its log": 8444, "Caddy with its log": 9444 };

export interface Setting {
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

export const images = [nginxImage("nginx:latest"), traefikImage("traefik:latest"), caddyImage];

const pem = "/run/secrets/tls";

/** The answer is what client.mjs expects. */
const nginxConfig = 'server { listen 80 backlog=4096; keepalive_requests 1000000; return 200 "app 5"; }';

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

export async function setUp(hosts: Hosts): Promise<Setting> {
  const host = hosts.host(1);
  const visitor = await Visitor.start(hosts);
  const bundle = visitor.authority.bundle(["*.sites.test"]);
  await startSwarm(hosts);
  await host.skep(["swarm", "update", "--dispatcher-heartbeat", "20s"]);
  await host.skep(["network", "create", "-d", "overlay", "web"]);
  await host.skep(["secret", "create", "tls", "-"], { input: bundle });
  const create = async (name: string, path: string, input: string, words: readonly string[]): Promise<void> => {
    await host.skep(["config", "create", name, "-"], { input });
    const common = ["--name", name, "--network", "web", "--config", `source=${name},target=${path}`];
    await host.skep(["service", "create", "-d", ...common, ...words]);
  };
  const labels = ["--label", `skep.http=${siteName}:80`, "--label", "skep.http.certificate=tls"];
  const door = (port: number) => ["--secret", "tls", "-p", `mode=host,published=${port},target=443`];
  const traefikFlags = ["--entrypoints.tls.address=:443", "--providers.file.filename=/sites.yaml"];
  await Promise.all([
    create("app", "/etc/nginx/conf.d/app.conf", nginxConfig, ["--replicas=2", ...labels, "nginx"]),
    create("traefik", "/sites.yaml", traefikConfig, [...door(ports.Traefik), "traefik", ...traefikFlags]),
    create("caddy", "/Caddyfile", caddyConfig, [...door(ports.Caddy), "caddy"]),
    create("traefik-log", "/sites.yaml", traefikConfig, [
      ...door(loggingPorts["Traefik with its log"]),
      "traefik",
      ...traefikFlags,
      "--accesslog.filepath=/access.log",
    ]),
    create("caddy-log", "/Caddyfile", caddyConfig.replace("  tls", "  log {\n output file /access.log\n }\n  tls"), [
      ...door(loggingPorts["Caddy with its log"]),
      "caddy",
    ]),
    create("direct", "/etc/nginx/conf.d/app.conf", directConfig, [...door(ports["no proxy"]), "nginx"]),
  ]);
  // wrk takes the name for TLS from its URL.
  const names = join(visitor.folder, "hosts");
  writeFileSync(names, `${host.address} ${siteName}\n`);
  await visitor.machine.run(["mount", "--bind", names, "/etc/hosts"]);
  for (const port of Object.values({ ...ports, ...loggingPorts }))
    await visitor.untilServed(host, `https://${siteName}:${port}/`);
  return { host, visitor, bundle };
}
