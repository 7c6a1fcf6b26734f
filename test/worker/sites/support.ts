import type { ProxyRoute, ProxySite } from "../../../src/gen/skep/v1/sites.js";

export function route(port: number, more: Partial<ProxyRoute> = {}): ProxyRoute {
  return { path: "", serviceId: "web", port, isH2c: false, isPlain: true, ...more };
}

export function site(name: string, routes: readonly ProxyRoute[], more: Partial<ProxySite> = {}): ProxySite {
  return { name, routes, redirectTo: "", certificateId: "", ...more };
}
