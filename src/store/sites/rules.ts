// The rules of a service's sites, joined from its labels, its secret and its config.

import type { Service } from "../../gen/skep/v1/objects.js";
import type { ProxyRules } from "../../gen/skep/v1/sites.js";
import {
  droppedGuard,
  httpAllow,
  httpCompress,
  httpHeaders,
  httpLog,
  httpPassword,
  httpSticky,
  httpStripPath,
  isStopped,
  type PayloadKind,
  pageFault,
  parsePasswords,
  payloadName,
  replicasOf,
} from "../../model/index.js";
import { revisionOf, specOf } from "../joins.js";
import { nameKey } from "../schema.js";
import type { View } from "../view.js";
import type { Site } from "./sites.js";

export function siteRulesOf(view: View, service: Service): ProxyRules {
  const spec = specOf(view, service);
  const textOf = (kind: PayloadKind, name = ""): string => sitePayloadOf(view, kind, name).text ?? "";
  return {
    serviceId: service.id,
    passwords: httpPassword.of(spec) ? textOf("secret", spec.sites?.password) : undefined,
    allowed: httpAllow.of(spec) ?? [],
    headers: httpHeaders.of(spec) ?? "",
    page: textOf("config", spec.sites?.page),
    isStopped: isStopped(service) || replicasOf(spec) === 0,
    isSticky: httpSticky.of(spec) === "true",
    compresses: httpCompress.of(spec) === "true",
    stripsPath: httpStripPath.of(spec) === "true",
    isUnlogged: httpLog.of(spec) === "false",
  };
}

/** The name of a guard that the service's site would lose with its previous spec. */
export function guardLostByRollback(view: View, service: Service): string | undefined {
  const { id, previousRevision } = service;
  if (previousRevision === undefined) return undefined;
  return droppedGuard(specOf(view, service), revisionOf(view, id, previousRevision).spec);
}

/** Whether the service has a previous spec, and that spec keeps the guards of its site. */
export function canRollBack(view: View, service: Service): boolean {
  return service.previousRevision !== undefined && guardLostByRollback(view, service) === undefined;
}

/** The passwords in the current version of a secret, or the page in that of a config. */
export function sitePayloadOf(view: View, kind: PayloadKind, name: string): { text?: string; fault?: string } {
  const [current] = [...view.table(kind).by("name", nameKey(name))].sort((a, b) => b.number - a.number);
  if (current === undefined || payloadName(current) !== name) return { fault: "it does not exist" };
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

/** Whether visitors get the maintenance page. It also covers a service that has joined the site since. */
export function isInMaintenance({ name, claims, shadowed }: Site): boolean {
  return [...claims, ...shadowed].some(({ service }) => service.maintenance?.names.includes(name));
}
