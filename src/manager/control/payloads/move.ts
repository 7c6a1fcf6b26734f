// Updates the services that use a secret or config to its current version, after a rotation. A rolling update then
// replaces their tasks.

import type { Service, UpdateStatus } from "../../../gen/skep/v1/objects.ts";
import { type ContainerSpec, ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { fallbackRevisionOf, isJob, type PayloadKind, referencesOf } from "../../../model/index.ts";
import { revisionOf, specOf, type Transaction, type View } from "../../../store/index.ts";
import { withSafeFallbacks } from "../updates/rollback-secrets.ts";
import { putSpec } from "../updates/update.ts";
import { servicesUsing } from "./users.ts";
import { findCurrent, versionsOf } from "./versions.ts";

/** Bounds of one transaction. They leave room for the services' rows in an entry of the log. */
const servicesMax = 200;
const specBytesMax = 600_000;

export interface VersionRollout {
  readonly kind: PayloadKind;
  readonly name: string;
  /** Names of services that stay as they are. */
  readonly except: ReadonlySet<string>;
  /** Present if the move is a rollback. */
  readonly status?: UpdateStatus;
}

/** The services that still name an old version. */
export function outdatedServices(view: View, { kind, name, except }: VersionRollout): readonly Service[] {
  return servicesUsing(view, kind, versionsOf(view, kind, name).slice(1)).filter(
    (service) => !except.has(service.name),
  );
}

/** Moves as many services as fit beside `takenBytes`. A job does not run again: its next tasks get the new version. */
export function updateServices(tx: Transaction, rollout: VersionRollout, takenBytes = 0): void {
  const { id } = findCurrent(tx, rollout.kind, rollout.name);
  let bytes = takenBytes;
  for (const service of outdatedServices(tx, rollout).slice(0, servicesMax)) {
    const before = specOf(tx, service);
    const size = ServiceSpec.encode(before).len;
    if (bytes > 0 && bytes + size > specBytesMax) return;
    bytes += size;
    const task = before.task?.container && {
      ...before.task,
      container: withVersion(before.task.container, rollout, id),
    };
    putSpec(tx, service, before, { ...before, task }, isJob(before) ? undefined : rollout.status);
  }
}

/**
 * Handles the services whose unfinished update drops the secret. The rotation gives them no new spec, but a failure
 * would roll them back to the old one. So that fallback must not keep a revoked version of the secret.
 */
export function redirectFallbacks(tx: Transaction, secret: string): void {
  for (const service of [...tx.table("service").all()]) {
    const fallback = fallbackRevisionOf(service);
    if (fallback === undefined) continue;
    const uses = (number: number): boolean =>
      referencesOf(revisionOf(tx, service.id, number).spec.task?.container, "secret").some(
        ({ name }) => name === secret,
      );
    const redirected = uses(fallback) && !uses(service.revision) ? withSafeFallbacks(tx, service) : service;
    if (redirected !== service) tx.put("service", redirected);
  }
}

export function withVersion(
  container: ContainerSpec,
  { kind, name }: Pick<VersionRollout, "kind" | "name">,
  id: string,
): ContainerSpec {
  const references = referencesOf(container, kind).map((each) => (each.name === name ? { ...each, id } : each));
  if (kind === "secret") return { ...container, secrets: references };
  const { privileges, configs } = container;
  const credential = privileges?.credentialSpec;
  const isCredential = credential && configs.some((each) => each.name === name && each.id === credential.config);
  return {
    ...container,
    configs: references,
    privileges: isCredential ? { ...privileges, credentialSpec: { ...credential, config: id } } : privileges,
  };
}
