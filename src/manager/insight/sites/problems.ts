// The kinds of problems of sites and of their proxies. Certificates have their own kinds.

import type { SiteFault } from "../../../docker/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { nodeName, settingOf } from "../../../model/index.ts";
import type { ProblemKinds, ProblemReport, SwarmFacts } from "../problems/kind.ts";
import type { ServiceFacts } from "../problems/service-facts.ts";
import { dataStartOf } from "../slow-starts.ts";
import { errorWarningReport } from "./error-warning.ts";
import { closedRouteOf } from "./notes.ts";
import { proxyOffRemedy, SiteEvaluator } from "./sites.ts";

export const siteKinds = {
  "site-not-served": {
    about:
      "A route receives no requests, because another service has the same route, its sign-in service is not running, or no node can run the proxy.",
    find: (facts, swarm) => siteFindings(facts, swarm, ["conflict", "sign-in", "no-proxy"]),
  },
  "site-unreachable": {
    about: "The proxy of a node cannot connect to the running tasks of a site.",
    find: (facts, swarm) => siteFindings(facts, swarm, ["unreachable"]),
  },
  "site-errors": {
    about:
      "The last requests to a site, or most of its recent requests, got a 5xx or no response. With [early warnings](warnings.md), also far more of them than usual.",
    find(facts, swarm) {
      // Errors are counted for the whole service, so the first of its routes stands for all.
      const [fault] = siteFindings(facts, swarm, ["answers", "errors"]);
      const { service } = facts;
      const early = service.errorWarning && errorWarningReport(service, evaluatorOf(swarm).routesOf(service)[0], swarm);
      // `early` reports more errors than usual, and `fault` that the last or most requests failed. They are merged, so
      // that an error rate that moves around 50% stays one problem.
      return early && fault
        ? { ...early, severity: fault.severity, message: `${fault.message} ${early.message}` }
        : (early ?? fault);
    },
  },
  "site-in-maintenance": {
    about: "A user has switched a site to its maintenance page.",
    find: (facts, swarm) => siteFindings(facts, swarm, ["maintenance"]),
  },
  "site-route-closed": {
    about:
      "A protected path returns 404, because its password, allowlist or sign-in service no longer exists, or a published port that would bypass the access rule is blocked.",
    find: ({ service }, swarm) => evaluatorOf(swarm).protection.findingsOf(service),
  },
  "site-port-closed": {
    about: "A new task does not listen on the port of its route, so it gets no requests.",
    find({ service, running }, { view, nowMs }) {
      const severity = running === 0 ? "failure" : "warning";
      const closed = closedRouteOf(view, service, nowMs);
      const start = dataStartOf(view, service, nowMs);
      // `start` is a task that has been starting for a long time, and may be migrating its data. It has its own text.
      if (start?.isOverdue && start.isClosed && !closed?.isOverdue)
        return { severity, message: start.text, remedies: start.remedies, sinceMs: start.sinceMs };
      if (!closed?.isOverdue) return undefined;
      return {
        severity,
        message: closed.text,
        remedies: [`fix the program or the label skep.http, and update ${service.name}`],
        sinceMs: closed.sinceMs,
      };
    },
  },
} satisfies ProblemKinds<ServiceFacts>;

export const proxyKinds = {
  "proxy-failed": {
    about: "The proxy of a node is not serving sites, or has an outdated configuration.",
    find(node, { proxies }) {
      const fault = proxies?.faultOf(node.id);
      if (!fault) return undefined;
      return {
        severity: "failure",
        message: `The proxy on ${nodeName(node)} is failing: ${fault}`,
        remedies: [`'skep doctor' on ${nodeName(node)}`, proxyOffRemedy(node)],
      };
    },
  },
  "proxy-at-limit": {
    about:
      "In the last 10 minutes, the proxy of a small host had as many clients as `--site-connections auto` allows. After an upgrade, the limit waits until they are fewer.",
    find(node, { proxies, view }) {
      const limit = proxies?.reachedLimitOf(node.id);
      if (!limit || view.cluster?.spec?.siteConnections === "max") return undefined;
      const effect = limit.isStreams
        ? "HTTP/2 requests at once, and refused further ones with 503"
        : "connections, so further clients had to wait";
      const message =
        settingOf("site-connections", view.cluster, node.id) === "auto"
          ? `has reached its limit of ${limit.count} ${effect}.`
          : `has more clients than its memory is sure to hold (${limit.count} ${limit.isStreams ? "HTTP/2 requests" : "connections"}). It accepts them all, and gets that limit after 10 minutes with fewer.`;
      return {
        severity: "warning",
        message: `The proxy on ${nodeName(node)} ${message}`,
        remedies: [
          `add memory to ${nodeName(node)}, because the limit depends on it`,
          "'skep swarm update --site-connections max' if most connections are idle, such as WebSockets",
        ],
      };
    },
  },
} satisfies ProblemKinds<Node>;

/** The services of one scan share an evaluator, because it reads all sites. */
const evaluators = new WeakMap<SwarmFacts, SiteEvaluator>();

function evaluatorOf(swarm: SwarmFacts): SiteEvaluator {
  return evaluators.getOrInsertComputed(swarm, () => new SiteEvaluator(swarm.view, swarm.proxies, swarm.nowMs));
}

function siteFindings(
  { service }: ServiceFacts,
  swarm: SwarmFacts,
  kinds: readonly SiteFault["Kind"][],
): readonly ProblemReport[] {
  return evaluatorOf(swarm)
    .routesOf(service)
    .flatMap(({ URL, State, Fault }): ProblemReport | [] => {
      if (Fault === undefined || !kinds.includes(Fault.Kind)) return [];
      return {
        severity: State === "failed" ? "failure" : "warning",
        message: `${URL} is not working: ${Fault.Reason}.`,
        remedies: [Fault.Remedy ?? "'skep site ls'"],
        key: URL,
      };
    });
}
