// Adapts the site labels of a spec for the leader's dry run, the *trial*. The dry run comes before the deploy has
// changed anything, so it would refuse a label that depends on one of those changes.
//
// For example, a deploy creates the secret `users`, and sets `skep.http.password: users` on `web`:
//
// 1. The secret does not exist yet, so `siteTrial` checks its content here, and tries the spec without the new label.
// 2. `pending` lists the secret, and `withoutTrialSites` removes what the dry run says about the site.
// 3. The deploy itself creates the secret, and then sends the real labels.
//
// A new certificate, and ports 80 and 443 that another service has yet to give up, are handled in the same way.

import { type Plan, type ServiceSpec } from "../../../docker/index.ts";
import {
  httpCertificate,
  httpLabels,
  httpPassword,
  httpRoutes,
  noPassword,
  openPortFault,
  type PayloadKind,
  pageFault,
  parsePasswords,
  proxyPorts,
  sitePayloads,
  stackIn,
  traefikProtectionFault,
} from "../../../model/index.ts";
import { CliError } from "../../errors.ts";
import { type Resources } from "./facts.ts";

type Labels = Readonly<Record<string, string>>;

export interface SiteTrial {
  readonly labels: ServiceSpec["Labels"];
  /** Why the trial lacks the real labels: a phrase for each thing that the deploy must provide first. */
  readonly pending: readonly string[];
  /** The services that must give up the proxy's ports first. */
  readonly after: readonly string[];
}

/** `freed`: the ports that the deploy frees, each with the name of its service. */
export function siteTrial(
  spec: ServiceSpec,
  present: ServiceSpec | undefined,
  changes: Resources,
  freed: ReadonlyMap<string, string>,
): SiteTrial {
  const trial = routeTrial(spec, present, changes, freed);
  const labels = { ...trial.labels };
  const pending = [...trial.pending];
  for (const { label, kind } of sitePayloads) {
    const text = labels[label.name];
    const change = changeOf(changes, kind, text, labels);
    if (change === undefined) continue;
    const content = new TextDecoder().decode(Buffer.from(change.spec?.Data ?? "", "base64"));
    const fault = kind === "config" ? pageFault(content) : parsePasswords(content);
    if (typeof fault === "string")
      throw new CliError(`${change.origin}: the label ${label.name} cannot use ${kind} ${change.name}: ${fault}`);
    // The service has this label already, so the secret or config exists, and the trial can keep the label.
    if (text === present?.Labels?.[label.name]) continue;
    delete labels[label.name];
    // The secret holds passwords. The trial keeps the service's present password label, or else says that it has none.
    if (kind === "secret") {
      refuseOpenPort(spec);
      labels[label.name] = present?.Labels?.[label.name] ?? noPassword;
    }
    pending.push(`the ${kind} ${change.name} of its sites is new`);
  }
  return pending.length > trial.pending.length ? { ...trial, labels, pending } : trial;
}

/**
 * Refuses a password that clients could bypass through a published port. The leader checks that too, but cannot in a
 * trial without the new password label.
 */
function refuseOpenPort({ Name, Labels, EndpointSpec }: ServiceSpec): void {
  const targets = EndpointSpec?.Ports?.flatMap(({ Protocol = "tcp", TargetPort = 0 }) =>
    Protocol === "tcp" ? TargetPort : [],
  );
  const fault = openPortFault(httpRoutes.parse(Labels?.[httpRoutes.name] ?? ""), targets);
  if (fault) throw new CliError(`service ${Name}: the label ${httpPassword.name} ${fault}`);
}

/** Finds the new content that the deploy gives the secret or config which a label names. */
function changeOf({ payloads }: Resources, kind: PayloadKind, text: string | undefined, labels: Labels) {
  const names = text === undefined ? [] : [text, `${stackIn(labels)}_${text}`];
  return payloads.find((each) => each.kind === kind && each.action !== "relabel" && names.includes(each.name));
}

function routeTrial(
  { Name, Labels, TaskTemplate }: ServiceSpec,
  present: ServiceSpec | undefined,
  changes: Resources,
  freed: ReadonlyMap<string, string>,
): SiteTrial {
  const labels = Labels ?? {};
  if (labels[httpRoutes.name] === undefined) return { labels: Labels, pending: [], after: [] };
  // The services that publish port 80 or 443 so far, such as a Traefik that this deploy removes.
  const holders = proxyPorts.flatMap((port) => freed.get(`${port}/tcp`) ?? []);
  const after = [...new Set(holders)].filter((name) => name !== Name);
  const without = (pattern: RegExp) => Object.fromEntries(Object.entries(labels).filter(([key]) => !pattern.test(key)));
  if (after.length > 0) {
    // Otherwise the leader would refuse the site only when the old proxy is gone.
    const fault = traefikProtectionFault(labels, TaskTemplate.ContainerSpec?.Labels ?? {});
    if (fault) throw new CliError(`service ${Name}: ${fault}`);
    const pending = after.map((name) => `the ports of its sites come from ${name}`);
    return { labels: without(/^skep\.(http|canary|autoscale)\b/), pending, after };
  }
  const secret = labels[httpCertificate.name];
  const change = changeOf(changes, "secret", secret, labels);
  const isAsBefore = httpLabels.every(({ name }) => labels[name] === present?.Labels?.[name]);
  // The real labels work in the trial, unless they change together with the certificate in their secret.
  if (secret === undefined || change === undefined || isAsBefore) return { labels: Labels, pending: [], after };
  // The trial gives each route the scheme `http://`, as in `shop.example` → `http://shop.example`. Such routes need no
  // certificate, and still show whether the names are free.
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

/**
 * Drops the site notes from the whole stack's plan, `together`, if the service's own plan, `alone`, has none. Both were
 * made with the same trial labels, but only `alone` has been through `withoutTrialSites`.
 */
export function withSiteNotesOf(alone: Plan, together: Plan): Plan {
  if (!together.Notes || alone.Notes?.some(({ Feature }) => Feature === "sites")) return together;
  return { ...together, Notes: together.Notes.filter(({ Feature }) => Feature !== "sites") };
}
