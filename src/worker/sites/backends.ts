// The names of HAProxy's backends. A name says whose requests the backend counts, so counters need no other record.

import type { ProxyRoute } from "../../gen/skep/v1/sites.js";

/** The server of a canary's backend that gets the requests which the canaries refuse. */
export const fallbackServer = "stable";

export function stableBackend({ serviceId, port, isH2c }: ProxyRoute): string {
  return `stable:${serviceId}:${port}${isH2c ? ":h2c" : ""}`;
}

export function canaryBackend({ serviceId, port, isH2c, canary }: ProxyRoute): string | undefined {
  return canary && `canary:${serviceId}:${port}:${canary.port}${isH2c ? ":h2c" : ""}`;
}

export function sideOf(backend: string): { readonly serviceId: string; readonly isCanary: boolean } | undefined {
  const [side, serviceId] = backend.split(":");
  return serviceId === undefined ? undefined : { serviceId, isCanary: side === "canary" };
}
