// Exports the state and request counts of sites as Prometheus metrics, on the leader only.

import { onAbort } from "../../base/index.ts";
import type { ProxyFacts, RequestCount } from "../../model/index.ts";
import { internalPortsOf } from "../../model/index.ts";
import type { LoopModules } from "../../store/index.ts";
import { SiteEvaluator } from "../insight/index.ts";

export { type AccessLogs, readAccessLogs } from "../insight/index.ts";

type SiteMetricsModules = Pick<LoopModules, "store" | "metrics" | "clock"> & { readonly proxies: ProxyFacts };

/** The series end with the leadership. */
export async function offerSiteMetrics(modules: SiteMetricsModules, signal: AbortSignal): Promise<void> {
  const { store, metrics, clock, proxies } = modules;
  const routed = () => (signal.aborted ? [] : [...store.table("service").all()].filter(internalPortsOf));
  const counted = (field: keyof RequestCount) => () =>
    routed().flatMap(({ id, name }) =>
      (["stable", "canary"] as const).map((side) => ({
        labels: { service: name, side },
        value: proxies.requests.totalOf(id)[side][field],
      })),
    );
  // @metric {url, service, state} On the leader. The state is that of `skep site ls`.
  metrics.collected("skep_site_state", "1 for the state of a route.", () => {
    const evaluator = new SiteEvaluator(store, proxies, clock.now());
    return routed()
      .flatMap((service) => evaluator.routesOf(service))
      .map(({ URL, ServiceName, State }) => ({ labels: { url: URL, service: ServiceName, state: State }, value: 1 }));
  });
  // @metric {service, side} Resets on a leader change, so use `rate`. The side is `stable` or `canary`.
  metrics.collected("skep_site_requests", "Requests that all proxies sent to a service.", counted("requests"));
  // @metric {service, side} As `skep_site_requests`.
  metrics.collected("skep_site_errors", "Requests to a service that got a 5xx or no answer.", counted("errors"));
  const times = (field: "timed" | "totalMs", perUnit: number) => () =>
    routed().map(({ id, name }) => ({
      labels: { service: name },
      value: proxies.requests.timesOf(id)[field] / perUnit,
    }));
  // @metric {service} As `skep_site_requests`. Divide its rate by that of `skep_site_timed_requests` for the mean latency.
  metrics.collected(
    "skep_site_response_seconds",
    "Total time until a service's responses began.",
    times("totalMs", 1000),
  );
  // @metric {service} As `skep_site_requests`.
  metrics.collected("skep_site_timed_requests", "Requests whose response time was measured.", times("timed", 1));
  await new Promise<void>((resolve) => onAbort(signal, () => resolve()));
  signal.throwIfAborted();
}
