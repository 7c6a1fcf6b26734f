// Keeps a site from losing its password or its address list by accident. Pure.

import { rpcError } from "../../../base/index.js";
import type { Service } from "../../../gen/skep/v1/objects.js";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import { claimsCollide, siteClaimsOf, siteGuards } from "../../../model/index.js";
import { specOf, type View } from "../../../store/index.js";
import { leftGuardsOf } from "./left-guards.js";
import { otherClaims } from "./sites.js";

/** Refuses a spec that only leaves a guard out. A forgotten Compose file must not open a site. */
export function checkGuardsKept(view: View, serviceId: string, spec: ServiceSpec, stored?: ServiceSpec): void {
  const lost = lostGuards(view, serviceId, spec, stored).find(({ label }) => label.textIn(spec) === undefined);
  if (lost === undefined) return;
  const role = lost.isLeft ? `has protected this site in ${lost.holder}` : `protects ${lost.holder} now`;
  throw rpcError(
    "FailedPrecondition",
    `the label ${lost.label.name} is missing, but ${role}: keep it, or set it to ${lost.open} to open the site`,
  );
}

/** Refuses the rollback of one service to a spec without a guard. Docker's request has no field that could force it. */
export function checkRollbackGuards(view: View, service: Service, previous: ServiceSpec): void {
  const [lost] = lostGuards(view, service.id, previous, specOf(view, service));
  if (lost === undefined) return;
  throw rpcError(
    "FailedPrecondition",
    `a rollback would open the site that ${lost.label.name} protects: update ${service.name} to its earlier image and settings instead, or set the label to ${lost.open}`,
  );
}

/** The guards that a spec lacks, of its own service and of the services whose routes it takes, as after a new name. */
export function lostGuards(view: View, serviceId: string, spec: ServiceSpec, stored: ServiceSpec | undefined) {
  if (spec.sites === undefined) return [];
  const had = stored ? siteClaimsOf(stored).filter(({ redirectTo }) => !redirectTo) : [];
  const gained = siteClaimsOf(spec).filter((each) => !each.redirectTo && !had.some((old) => claimsCollide(each, old)));
  const givers = (gained.length > 0 ? otherClaims(view, serviceId) : [])
    .filter((other) => !other.redirectTo && gained.some((each) => claimsCollide(each, other)))
    .map(({ service }) => specOf(view, service));
  const before = stored?.sites ? [stored, ...givers] : givers;
  const left = leftGuardsOf(view, spec, gained);
  return siteGuards.flatMap(({ label, open }) => {
    const present = before.find((each) => label.of(each)?.length)?.annotations?.name;
    const holder = present ?? left.find(({ labels }) => labels.includes(label.name))?.service;
    return holder && !label.of(spec)?.length ? { label, open, holder, isLeft: present === undefined } : [];
  });
}
