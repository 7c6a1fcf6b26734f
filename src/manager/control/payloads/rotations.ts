// Makes another version of a secret or config the current version, and updates the services that use it.

import { newId, rpcError, wallTime } from "../../../base/index.ts";
import type { Payload, Service } from "../../../gen/skep/v1/objects.ts";
import { PayloadSpec, type TemplateDriver } from "../../../gen/skep/v1/specs.ts";
import { deepEqual, type PayloadKind, payloadName, stackOf, validatePayload } from "../../../model/index.ts";
import { checkAccountBinding, checkDnsToken, type Transaction, type View } from "../../../store/index.ts";
import { checkCertificateUsers } from "../certificates/users.ts";
import { checkWebhookSecrets } from "../cluster/webhooks.ts";
import { checkPreviewObject } from "../previews/rules.ts";
import { manualAuthor } from "../releases/manual.ts";
import type { PartModules } from "../requests/write.ts";
import { checkSitePayloads, sitePayloadUsers } from "../sites/sites.ts";
import { rollbackStarted } from "../updates/update.ts";
import { outdatedServices, redirectFallbacks, updateServices, type VersionRollout } from "./move.ts";
import { hasData, putVersion } from "./payloads.ts";
import { checkDeployedValue, isRevoked, keepRevocations, revokeOthers } from "./revocations.ts";
import { servicesUsing } from "./users.ts";
import { findCurrent, versionsOf } from "./versions.ts";

export interface RotationRequest {
  readonly data: Buffer;
  /** Undefined keeps the labels. */
  readonly labels: Readonly<Record<string, string>> | undefined;
  /** Undefined keeps the driver. A driver without a name turns templates off. */
  readonly templating: TemplateDriver | undefined;
  /** Names of services that the caller updates itself. */
  readonly except: ReadonlySet<string>;
  /** Whether the content comes from the stack's Compose file. */
  readonly isDeploy?: boolean;
}

export interface RotationResult {
  readonly current: Payload;
  /** False: the current version had this content already. */
  readonly isChanged: boolean;
  /** Only in a dry run: whether an earlier rotation has replaced this content, so that a deploy is refused. */
  readonly isRevoked?: boolean;
  /** The services that get a new spec. */
  readonly services: readonly Service[];
}

export class Rotations {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  /** Stores a new version. Equal content makes no new version. Services with an older version are still updated. */
  async rotate(requestId: string, kind: PayloadKind, input: string, request: RotationRequest): Promise<RotationResult> {
    const id = newId(this.#modules.random);
    const rollout = this.#rolloutFor(kind, input, request.except);
    return this.#change(requestId, rollout, (tx) => {
      if (kind === "secret" && request.isDeploy) checkDeployedValue(tx, rollout.name, request.data);
      return putContent(tx, rollout, id, request);
    });
  }

  /** The answer of `rotate`, with the version that is current now. Nothing is written. */
  dryRun(kind: PayloadKind, input: string, request: RotationRequest): RotationResult {
    const { store, random, writes } = this.#modules;
    const rollout = this.#rolloutFor(kind, input, request.except);
    const current = findCurrent(store, kind, input);
    return store.dryRun((tx) => {
      const isChanged = putContent(writes.guard(tx), rollout, newId(random), request);
      if (isChanged) checkSites(tx, rollout, this.#modules.clock.now());
      const revoked = kind === "secret" && isRevoked(store, rollout.name, request.data);
      return { current, isChanged, isRevoked: revoked, services: outdatedServices(tx, rollout) };
    });
  }

  /** Goes back to the previous version. Services follow by their rollback settings. */
  async rollBack(requestId: string, kind: PayloadKind, input: string): Promise<RotationResult> {
    const status = rollbackStarted(wallTime(this.#modules.clock.now()));
    const rollout = { ...this.#rolloutFor(kind, input, new Set()), status };
    return this.#change(requestId, rollout, (tx) => {
      const [current, previous] = versionsOf(tx, kind, rollout.name);
      if (current === undefined || previous === undefined) {
        throw rpcError("FailedPrecondition", `${kind} ${rollout.name} does not have a previous version`);
      }
      if (kind === "secret") revokeOthers(tx, rollout.name, previous.spec?.data);
      const spec = PayloadSpec.fromPartial({ ...previous.spec, annotations: current.spec?.annotations });
      tx.put(kind, { ...previous, spec, number: current.number + 1, rotatedBy: manualAuthor(tx, stackOf(spec)) });
      if (kind === "secret") checkSettings(tx, rollout.name);
      return true;
    });
  }

  #rolloutFor(kind: PayloadKind, input: string, except: ReadonlySet<string>): VersionRollout {
    return { kind, name: payloadName(findCurrent(this.#modules.store, kind, input)), except };
  }

  /**
   * Changes the current version, and updates its services. Services that do not fit into the first transaction follow
   * in more transactions, also in a repeated request.
   */
  async #change(
    requestId: string,
    rollout: VersionRollout,
    makeCurrent: (tx: Transaction) => boolean,
  ): Promise<RotationResult> {
    const { store, writes } = this.#modules;
    const { kind, name } = rollout;
    const outdated = outdatedServices(store, rollout);
    const changedTo = await writes.once(requestId, (tx) => {
      const isChanged = makeCurrent(tx);
      if (isChanged) checkSites(tx, rollout, this.#modules.clock.now());
      const current = findCurrent(tx, kind, name);
      updateServices(tx, rollout, current.spec?.data.length);
      if (kind === "secret") redirectFallbacks(tx, name);
      return isChanged ? current.id : "";
    });
    while (outdatedServices(store, rollout).length > 0)
      await writes.step((tx) => updateServices(tx, rollout), requestId);
    const current = findCurrent(store, kind, name);
    const isChanged = changedTo !== "";
    return { current, isChanged, services: isChanged ? servicesUsing(store, kind, [current]) : outdated };
  }
}

/** Returns whether the content is new. */
function putContent(tx: Transaction, { kind, name }: VersionRollout, id: string, request: RotationRequest): boolean {
  const current = findCurrent(tx, kind, name);
  const { data, labels = current.spec?.annotations?.labels ?? {}, templating = current.spec?.templating } = request;
  const spec = { annotations: { name, labels }, data, templating: templating?.name ? templating : undefined };
  validatePayload(kind, spec);
  checkPreviewObject(tx, kind, name, stackOf(spec));
  const isChanged = !hasData(current, data) || !deepEqual(current.spec?.templating, spec.templating);
  // `rotatedBy` names the user who set the content by hand. Automatic deploys then leave it alone.
  const author = isChanged ? manualAuthor(tx, stackOf(spec)) : current.rotatedBy;
  const rotatedBy = request.isDeploy ? undefined : author;
  // A user's rotation revokes all other values, so that nothing brings them back. A deploy revokes none.
  if (kind === "secret" && !request.isDeploy) revokeOthers(tx, name, data);
  else if (kind === "secret" && isChanged) keepRevocations(tx, name);
  if (isChanged) putVersion(tx, kind, { id, meta: undefined, spec, number: current.number + 1, rotatedBy });
  else if (!deepEqual(current.spec?.annotations, spec.annotations) || rotatedBy !== current.rotatedBy)
    tx.put(kind, { ...current, spec, rotatedBy });
  if (kind === "secret") checkSettings(tx, name);
  return isChanged;
}

/** Refuses a version that a setting of the swarm cannot use. */
function checkSettings(tx: Transaction, secret: string): void {
  checkWebhookSecrets(tx, tx.cluster?.spec, secret);
  checkAccountBinding(tx, tx.cluster?.spec, secret);
  checkDnsToken(tx, tx.cluster?.spec, secret);
}

/** Refuses a new current version that a site could not use. Sites follow it without an update. */
function checkSites(view: View, payload: { readonly kind: PayloadKind; readonly name: string }, nowMs: number): void {
  checkCertificateUsers(view, payload, nowMs);
  for (const { spec } of sitePayloadUsers(view, payload)) checkSitePayloads(view, spec);
}
