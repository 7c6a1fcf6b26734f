// The rules of a service's sites, joined from its labels and its config.

import { millis } from "../../base/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import type { ProxyRules } from "../../gen/skep/v1/sites.ts";
import {
  holdSeconds,
  httpCompress,
  httpHeaders,
  httpLog,
  httpRedirectPaths,
  httpSticky,
  httpStripPath,
  isStopped,
  localDataOf,
  type PayloadKind,
  pageFault,
  parsePasswords,
  payloadName,
  replicasOf,
} from "../../model/index.ts";
import { revisionOf, specOf } from "../joins.ts";
import { nameKey } from "../schema.ts";
import type { View } from "../view.ts";

/** Access rules belong to the routes, and are left out, so `allowed` is empty. */
export function siteRulesOf(view: View, service: Service): ProxyRules {
  const spec = specOf(view, service);
  const heldMs = heldSinceMs(view, service);
  const pathRedirects = httpRedirectPaths
    .of(spec)
    ?.map(({ from, to }) => `${from} ${to}`)
    .join("\n");
  return {
    ...(heldMs !== undefined && { holdsUntil: Math.ceil(heldMs / 1000) + holdSeconds }),
    ...(pathRedirects && { pathRedirects }),
    serviceId: service.id,
    allowed: [],
    headers: httpHeaders.of(spec) ?? "",
    page: sitePayloadOf(view, "config", spec.sites?.page ?? "").text ?? "",
    isStopped: isStopped(service) || replicasOf(spec) === 0,
    isSticky: httpSticky.of(spec) === "true",
    compresses: httpCompress.of(spec) === "true",
    stripsPath: httpStripPath.of(spec) === "true",
    isUnlogged: httpLog.of(spec) === "false",
  };
}

/**
 * A script may scale a site down for a moment, and a restore may stop it, so the proxy *holds* its requests for a while
 * until a task is back. Requests do not wait for a service that a user has stopped, or that has its own maintenance page.
 */
function heldSinceMs(view: View, service: Service): number | undefined {
  const spec = specOf(view, service);
  if (spec.sites?.page) return undefined;
  if (!isStopped(service))
    return replicasOf(spec) === 0 ? millis(revisionOf(view, service.id, service.revision).meta?.createdAt) : undefined;
  const stoppedMs = millis(service.stoppedAt);
  const isForRestore = localDataOf(spec, service.id, 1).some(({ id }) => {
    const { move, home } = view.table("volume").get(id) ?? {};
    return move !== undefined && move.to === home && millis(move.startedAt) <= stoppedMs;
  });
  return isForRestore ? stoppedMs : undefined;
}

interface SitePayload {
  readonly text?: string;
  /** Why the proxies cannot use it. */
  readonly fault?: string;
  readonly isMissing?: true;
}

/** The passwords in the current version of a secret, or the page in that of a config. */
export function sitePayloadOf(view: View, kind: PayloadKind, name: string): SitePayload {
  const [current] = [...view.table(kind).by("name", nameKey(name))].sort((a, b) => b.number - a.number);
  if (current === undefined || payloadName(current) !== name) return { fault: "it does not exist", isMissing: true };
  if (current.spec?.templating?.name) return { fault: "it is a template" };
  const text = new TextDecoder().decode(current.spec?.data);
  if (kind === "config") {
    const fault = pageFault(text);
    return fault === undefined ? { text } : { fault };
  }
  const users = parsePasswords(text);
  return typeof users === "string"
    ? { fault: users }
    : { text: users.map((user) => `${user.name}:${user.hash}`).join("\n") };
}
