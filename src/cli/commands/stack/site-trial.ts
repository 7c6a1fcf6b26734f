// The parts of a service's sites that the leader cannot try before the deploy has begun.

import { type Plan, type ServiceSpec } from "../../../docker/index.js";
import { httpCertificate, httpLabels, httpRoutes, proxyPorts, stackIn } from "../../../model/index.js";
import type { ResourceChanges } from "./resources.js";

export interface SiteTrial {
  readonly labels: ServiceSpec["Labels"];
  /** What the deploy provides first. */
  readonly pending: readonly string[];
  /** The services that must give up the proxy's ports first. */
  readonly after: readonly string[];
}

/** `freed`: the ports that the deploy frees, each with the name of its service. */
export function siteTrial(
  { Name, Labels }: ServiceSpec,
  present: ServiceSpec | undefined,
  { payloads }: ResourceChanges,
  freed: ReadonlyMap<string, string>,
): SiteTrial {
  const labels = Labels ?? {};
  if (labels[httpRoutes.name] === undefined) return { labels: Labels, pending: [], after: [] };
  const holders = proxyPorts.flatMap((port) => freed.get(`${port}/tcp`) ?? []);
  const after = [...new Set(holders)].filter((name) => name !== Name);
  const without = (pattern: RegExp) => Object.fromEntries(Object.entries(labels).filter(([key]) => !pattern.test(key)));
  if (after.length > 0) {
    const pending = after.map((name) => `the ports of its sites come from ${name}`);
    return { labels: without(/^skep\.(http|canary|autoscale)\b/), pending, after };
  }
  const secret = labels[httpCertificate.name];
  const names = [secret, `${stackIn(labels)}_${secret}`];
  const change = payloads.find(
    ({ kind, name, action }) => kind === "secret" && action !== "relabel" && names.includes(name),
  );
  const isAsBefore = httpLabels.every(({ name }) => labels[name] === present?.Labels?.[name]);
  if (secret === undefined || change === undefined || isAsBefore) return { labels: Labels, pending: [], after };
  // Plain routes need no certificate, and still show whether the names are free.
  const plain = labels[httpRoutes.name]?.replace(/(?<=^|[,\s])(?:https?:\/\/)?(?=[^,\s])/gi, "http://") ?? "";
  return {
    labels: { ...without(/^skep\.(http\.certificate|canary)\b/), [httpRoutes.name]: plain },
    pending: [`the certificate in secret ${change.name} is new`],
    after,
  };
}

/** Removes the sites from a trial's plan. A trial without the real labels says nothing true about them. */
export function withoutTrialSites(plan: Plan, { pending }: SiteTrial): Plan {
  if (pending.length === 0) return plan;
  const Changes = plan.Changes.filter(({ Field }) => !/skep\.(http|canary|autoscale)\b/.test(Field));
  return { ...plan, Changes, Notes: (plan.Notes ?? []).filter(({ Feature }) => Feature !== "sites") };
}

/** Corrects the site notes. The plan of the whole stack has the same trial as the plan of the service `alone`. */
export function withSiteNotesOf(alone: Plan, together: Plan): Plan {
  if (!together.Notes || alone.Notes?.some(({ Feature }) => Feature === "sites")) return together;
  return { ...together, Notes: together.Notes.filter(({ Feature }) => Feature !== "sites") };
}
