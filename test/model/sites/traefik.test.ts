import { expect, test } from "vitest";
import { EndpointMode, ServiceSpec } from "../../../src/gen/skep/v1/specs.js";
import { traefikWarning } from "../../../src/model/sites/traefik.js";

const port = { "traefik.http.services.web.loadbalancer.server.port": "80" };
const routed = { "traefik.enable": "true", "traefik.http.routers.web.rule": "Host(`a`)", ...port };
const byVip = { ...routed, "traefik.swarm.lbswarm": "true" };
const drain = (time: string) => ({
  task: { container: { labels: { "skep.drain": time }, stopGracePeriod: { seconds: 30, nanos: 0 } } },
});
const dnsrr = { endpoint: { mode: EndpointMode.DNSRR } };
const lbswarm = "traefik.swarm.lbswarm=true";
const drains = "skep.drain=20s";

test.each<[string, Record<string, string>, object, string | undefined]>([
  ["the default setup", routed, {}, lbswarm],
  ["only a port, for a Traefik that exposes every service", port, {}, lbswarm],
  ["a TCP router", { "traefik.TCP.routers.db.rule": "HostSNI(`*`)" }, {}, lbswarm],
  ["lbswarm turned off", { ...routed, "traefik.swarm.lbswarm": "false" }, {}, lbswarm],
  ["a drain that is shorter than Traefik's period", routed, drain("8s"), lbswarm],
  ["no virtual address", byVip, dnsrr, drains],
  ["sticky sessions", { ...routed, "traefik.http.services.web.loadBalancer.sticky.cookie": "true" }, {}, drains],
  ["lbswarm", byVip, {}, undefined],
  ["lbswarm of Traefik 2", { ...routed, "traefik.docker.LBSwarm": "True" }, {}, undefined],
  ["a long drain", routed, { ...drain("20s"), ...dnsrr }, undefined],
  ["Traefik turned off", { ...routed, "traefik.enable": "false" }, {}, undefined],
  ["Traefik's own dashboard", { ...routed, "traefik.http.routers.web.service": "api@internal" }, {}, undefined],
  ["no labels", {}, {}, undefined],
])("%s", (_, labels, more, remedy) => {
  const warning = traefikWarning(ServiceSpec.fromPartial({ annotations: { name: "web", labels }, ...more }));
  expect(warning).toEqual(remedy && expect.stringContaining(remedy));
});
