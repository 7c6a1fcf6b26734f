// Validates the requests of one deployer against one state of the swarm. Make a new validator for each state.

import type { Network, Payload, Service } from "../../../../gen/skep/v1/objects.ts";
import { NetworkSpec, type ServiceSpec } from "../../../../gen/skep/v1/specs.ts";
import {
  exactly,
  isBindDirectory,
  managesStack,
  type Need,
  needIf,
  networkNeeds,
  overlap,
  type PayloadKind,
  payloadName,
  payloadUses,
  permissionDenied,
  referencesOf,
  requireGrants,
  serviceNeeds,
  settingUsing,
  siteClaimsOf,
  sitePayloads,
  stableRevisionOf,
  stackIn,
  stackOf,
  unmetNeeds,
  volumesFrom,
} from "../../../../model/index.ts";
import {
  certificateFor,
  findImage,
  imageIdsOf,
  ownersOf,
  revisionOf,
  type ServiceClaim,
  specOf,
  stackServiceNamed,
} from "../../../../store/index.ts";
import { certificateUsers } from "../../certificates/users.ts";
import { currentOf, versionsOf } from "../../payloads/versions.ts";
import { asStored } from "./asked-spec.ts";
import { nameNeeds, ownStackOf, requireOwnName } from "./names.ts";
import { ownerText, Reach } from "./reach.ts";
import { recordNeeds, sharedSiteNeeds } from "./sites.ts";
import { otherOwner, usesVolume, volumeNeeds, volumesOf, wholeVolume } from "./volumes.ts";

/**
 * Each `require` method throws PermissionDenied. A `Need` is something that a spec asks for, such as a bind mount, with
 * the grant that allows it. A need without a grant takes an admin. A *payload* is a secret or a config.
 */
export class Deployer extends Reach {
  /** Refuses a service that the deployer may not change. Its tasks could do for the deployer all that they may do. */
  requireService(service: Service): void {
    // During a canary update, the other tasks still run the previous revision.
    const stable = stableRevisionOf(service);
    this.requireRunning(specOf(this.view, service));
    if (stable !== undefined) this.requireRunning(revisionOf(this.view, service.id, stable).spec);
  }

  /** For a spec that is stored already. */
  requireRunning(spec: ServiceSpec): void {
    const subject = `service ${spec.annotations?.name}`;
    this.requireStack(subject, stackOf(spec));
    requireGrants(this.#needsOf(spec), this.rights, `${subject} has more permissions than you: `);
  }

  /** As `requireSpec`, for a spec that is not validated yet. */
  requireAsked(asked: ServiceSpec, stored?: ServiceSpec): void {
    this.requireSpec(asStored(this.view, asked, stored), stored);
  }

  /** For a spec that the deployer asks for. `stored`: the spec that it replaces. */
  requireSpec(spec: ServiceSpec, stored: ServiceSpec | undefined): void {
    const name = spec.annotations?.name ?? "";
    this.#requireLabel("service", name, stackOf(spec), stored && { stack: stackOf(stored) });
    const added = [
      ...nameNeeds(this, spec, stored),
      ...sharedSiteNeeds(this.view, spec),
      ...recordNeeds(this.view, spec, stored),
    ];
    requireGrants([...this.#needsOf(spec), ...added], this.rights);
  }

  /** For a new network, and for its removal. */
  requireNetwork({ name, driver, labels, spec, nodeLocal }: Network, isNew: boolean): void {
    if (isNew) this.#requireLabel("network", name, stackIn(labels), undefined);
    else this.requireStack(`network ${name}`, stackIn(labels));
    const settings = spec ?? nodeLocal?.spec ?? NetworkSpec.fromPartial({});
    const request = { name, driver, labels, spec: settings, configFrom: nodeLocal?.configFrom ?? "" };
    requireGrants(networkNeeds(request), this.rights);
  }

  /** For any request about a secret or config that exists. */
  requirePayload(kind: PayloadKind, current: Payload): void {
    const name = payloadName(current);
    this.requireStack(`${kind} ${name}`, stackOf(current.spec));
    // Refused if it serves a service with more permissions than the deployer has, and none of the deployer's own.
    if (this.strongerOwner(mountsPayload(kind, name)) !== undefined) this.requirePayloadUsers(kind, name);
  }

  /** For a new version of a secret or config, or new labels. `current`: the newest stored version. */
  requirePayloadLabel(kind: PayloadKind, row: Payload, current: Payload | undefined): void {
    this.#requireLabel(kind, payloadName(row), stackOf(row.spec), current && { stack: stackOf(current.spec) });
  }

  /** Checks the rights to a payload's users. New content reaches each service that mounts the secret or config. */
  requirePayloadUsers(kind: PayloadKind, name: string): void {
    this.#requireUsers(`${kind} ${name}`, this.usersOf(mountsPayload(kind, name)));
  }

  /** Checks the rights to sites. Whoever replaces a certificate has the key of its sites, and can end their HTTPS. */
  requireCertificateUsers(secret: string): void {
    const isOfOthers = ({ service, stack }: ServiceClaim): boolean =>
      !managesStack(this.rights, stack) ||
      unmetNeeds(this.#needsOf(specOf(this.view, service)), this.rights).length > 0;
    const user = certificateUsers(this.view, { kind: "secret", name: secret }).find(isOfOthers)?.service.name;
    const what = `changing the secret ${secret}, which is the certificate of service ${user},`;
    requireGrants(needIf(user !== undefined, what, `certificate=${secret}`), this.rights);
  }

  /**
   * For a request that moves, forgets or removes a volume or a bind-mounted directory. A grant to mount it does not
   * suffice.
   */
  requireVolume(name: string): void {
    const mountsDirectory = ({ task }: ServiceSpec): boolean =>
      task?.container?.mounts.some(({ source }) => source === name) ?? false;
    if (isBindDirectory(name)) {
      requireGrants([{ what: `the directory ${name}`, grant: `bind=${name}` }], this.rights);
      return this.#requireUsers(`directory ${name}`, this.usersOf(mountsDirectory));
    }
    // `isLimited`: the deployer has only some stacks. A refusal of another stack's volume must not tell who uses it.
    const isForeign = this.isLimited && ownStackOf(this, exactly(name)) === undefined;
    if (!isForeign) this.#requireUsers(`volume ${name}`, this.usersOf(usesVolume(wholeVolume(exactly(name)))));
    const owner = otherOwner(this, exactly(name));
    requireGrants(needIf(owner !== undefined, `changing the volume ${name} ${owner}`, undefined), this.rights);
  }

  /** Checks the rights to all volumes of a group. Volumes that tasks use together move together. */
  requireVolumeGroup(name: string): void {
    const names = new Set([name]);
    for (const each of names) {
      this.requireVolume(each);
      const tied = this.usersOf(usesVolume(exactly(each))).flatMap(volumesOf);
      for (const { id } of this.view.table("volume").all())
        if (tied.some((volume) => overlap(volume.name, exactly(id)) && !isBindDirectory(id))) names.add(id);
    }
  }

  #requireUsers(subject: string, users: readonly ServiceSpec[]): void {
    for (const spec of users) {
      const user = `${subject} is in use by service ${spec.annotations?.name}, which`;
      this.requireStack(user, stackOf(spec));
      requireGrants(this.#needsOf(spec), this.rights, `${user} has more permissions than you: `);
    }
  }

  /** A deployer of some stacks must put a new object into one of them, and may not move an object to another stack. */
  #requireLabel(
    kind: string,
    name: string,
    stack: string | undefined,
    before?: { readonly stack?: string | undefined },
  ): void {
    if (!this.isLimited) return;
    if (before === undefined) return requireOwnName(this, kind, name, stack);
    this.requireStack(`${kind} ${name}`, before.stack);
    if (stack !== before.stack)
      throw permissionDenied(
        `changing the stack of ${kind} ${name} needs the role deployer for all stacks`,
        "outside-stacks",
      );
  }

  #needsOf(spec: ServiceSpec): readonly Need[] {
    // Whoever shares a service's namespaces or volumes can act with that service's permissions.
    const sources = volumesFrom.of(spec)?.flatMap(({ service }) => stackServiceNamed(this.view, spec, service) ?? []);
    const shared = [...ownersOf(this.view, spec), ...(sources ?? [])].flatMap((service) =>
      this.#ownNeeds(specOf(this.view, service)).map((need) => ({
        ...need,
        what: `sharing with ${service.name}: ${need.what}`,
      })),
    );
    return [...this.#ownNeeds(spec), ...shared];
  }

  #ownNeeds(spec: ServiceSpec): readonly Need[] {
    return [
      ...serviceNeeds(spec, this.facts),
      ...this.#imageNeeds(spec),
      ...this.#networkNeeds(spec),
      ...this.#payloadNeeds(spec),
      ...this.#certificateNeeds(spec),
      ...volumeNeeds(this, spec),
    ];
  }

  #imageNeeds(spec: ServiceSpec): readonly Need[] {
    return [...new Set([spec.task?.container?.image ?? "", ...imageIdsOf(spec)])].flatMap((name) => {
      const image = findImage(this.view, name);
      if (image === undefined) return [];
      const stack = image.stack || undefined;
      return needIf(!managesStack(this.rights, stack), `the image ${image.id} ${ownerText(stack)}`, undefined);
    });
  }

  /** `serviceNeeds` covers the networks of the hosts. */
  #networkNeeds({ task }: ServiceSpec): readonly Need[] {
    return (task?.networks ?? []).flatMap(({ target }) => {
      const { name, labels, spec } = this.view.table("network").get(target) ?? {};
      if (name === undefined || spec === undefined) return [];
      const uses = (other: ServiceSpec): boolean =>
        other.task?.networks.some((each) => each.target === target) ?? false;
      return this.#sharingNeeds("network", name, stackIn(labels), uses);
    });
  }

  #payloadNeeds({ task, sites }: ServiceSpec): readonly Need[] {
    const ofSites = sitePayloads.flatMap(({ kind, field }) =>
      versionsOf(this.view, kind, sites?.[field] ?? "")
        .slice(0, 1)
        .map(({ id }) => ({ kind, id })),
    );
    return [...payloadUses(task?.container), ...ofSites].flatMap(({ kind, id }) => {
      const row = this.view.table(kind).get(id);
      if (row === undefined) return [];
      const name = payloadName(row);
      if (kind === "secret" && settingUsing(this.view.cluster?.spec, name) === "acme-dns")
        return [{ what: `the secret ${name}, which holds the DNS token of the swarm,` }];
      return this.#sharingNeeds(kind, name, stackOf(currentOf(this.view, kind, row).spec), usesPayload(kind, name));
    });
  }

  /**
   * The right to serve a name includes each certificate for that name, because only the proxy gets the key. The refusal
   * is the same for every other secret, and names no grant that would show the key.
   */
  #certificateNeeds(spec: ServiceSpec): readonly Need[] {
    const secret = spec.sites?.certificate;
    if (!secret) return [];
    const secure = siteClaimsOf(spec).filter(({ isPlain }) => !isPlain);
    if (secure.length > 0 && secure.every(({ name }) => certificateFor(this.view, { name, secret }))) return [];
    const [current] = versionsOf(this.view, "secret", secret);
    if (current === undefined) return [];
    const toRead = this.#sharingNeeds("secret", secret, stackOf(current.spec), usesPayload("secret", secret));
    const what = `the secret ${secret}, which is not a valid certificate for all of these sites,`;
    return needIf(unmetNeeds(toRead, this.rights).length > 0, what, undefined);
  }

  /** A network, secret or config needs a grant if it is another stack's, or serves only a more privileged service. */
  #sharingNeeds(
    kind: PayloadKind | "network",
    name: string,
    stack: string | undefined,
    uses: (spec: ServiceSpec) => boolean,
  ): readonly Need[] {
    // A site of the deployer that uses a certificate gives no right to its key.
    const reads = kind === "network" ? uses : mountsPayload(kind, name);
    const owner = managesStack(this.rights, stack) ? this.strongerOwner(uses, reads) : ownerText(stack);
    return needIf(owner !== undefined, `the ${kind} ${name} ${owner}`, `${kind}=${name}`);
  }
}

function usesPayload(kind: PayloadKind, name: string): (spec: ServiceSpec) => boolean {
  return (spec) => (kind === "secret" && spec.sites?.certificate === name) || mountsPayload(kind, name)(spec);
}

/** The passwords and the page of a site count as mounted, because its visitors can try them or read it. */
function mountsPayload(kind: PayloadKind, name: string): (spec: ServiceSpec) => boolean {
  return ({ task, sites }) =>
    referencesOf(task?.container, kind).some((each) => each.name === name) ||
    sitePayloads.some((each) => each.kind === kind && sites?.[each.field] === name);
}
