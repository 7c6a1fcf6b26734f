// A stack at one moment: its services, its releases, and how they compare.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { Release, ReleasedService } from "../../../gen/skep/v1/releases.ts";
import type { Mount, ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { deepEqual, isJob, isMetadataLabel, isStopped, scheduleSettingsOf } from "../../../model/index.ts";
import { releasesOf, revisionOf, servicesBy, type View } from "../../../store/index.ts";
import { revokedSecretsOf, withoutRevoked } from "../payloads/revocations.ts";
import { withCurrentNetworks } from "../projects/networks.ts";
import { isPaired, isUnpaired, unpaired } from "../services/unpairing.ts";
import { specChanges } from "../updates/spec-changes.ts";
import { restoredSpec } from "./specs.ts";

export interface Difference {
  readonly name: string;
  readonly changes: readonly string[];
}

/** Make a new one after each write. */
export class Stack {
  readonly view: View;
  readonly name: string;
  /** By name, and in that order. */
  readonly services: ReadonlyMap<string, Service>;
  /** `services` plus the placeholders: services without replicas that `compose run` creates. No release has those. */
  readonly allServices: ReadonlyMap<string, Service>;
  /** Newest first. */
  readonly releases: readonly Release[];
  /** The newest release that converged. */
  readonly lastGood: Release | undefined;

  constructor(view: View, name: string) {
    this.view = view;
    this.name = name;
    const own = servicesBy(view, "stack", name).filter(({ oneOffOf }) => !oneOffOf);
    this.allServices = new Map(own.map((each) => [each.name, each]));
    this.services = new Map([...this.allServices].filter(([, { isPlaceholder }]) => !isPlaceholder));
    this.releases = releasesOf(view, name);
    this.lastGood = this.releases.find(({ result }) => result === "converged");
  }

  get isStopped(): boolean {
    return this.services.size > 0 && [...this.services.values()].every(isStopped);
  }

  /** Whether the newest release has ended badly. One that a stop has interrupted may still converge. */
  get hasFailed(): boolean {
    const { result = "", awaitsStart } = this.releases[0] ?? {};
    return ["failed", "rolled back", "interrupted"].includes(result) && !awaitsStart;
  }

  release(number: number | undefined): Release | undefined {
    return this.releases.find((each) => each.number === number);
  }

  /** The stored spec, without the autoscaler's count. */
  specOf(of: Service | ReleasedService): ServiceSpec {
    if (!("serviceId" in of)) return revisionOf(this.view, of.id, of.revision).spec;
    return withCurrentNetworks(this.view, revisionOf(this.view, of.serviceId, of.revision).spec);
  }

  /** Whether the service is absent only because `compose down` or `compose rm` has removed it. */
  isDown(name: string): boolean {
    if (this.allServices.has(name)) return !this.services.has(name);
    const removed = this.view.table("project").get(this.name)?.removedServices ?? [];
    return removed.some((each) => each.name === name && each.isDown);
  }

  specIn(release: Release | undefined, name: string): ServiceSpec | undefined {
    const member = memberOf(release, name);
    return member && this.specOf(member);
  }

  /** Whether each update would run the service's program once more, as with a migration. */
  runsOnce(of: Service | ReleasedService): boolean {
    const spec = this.specOf(of);
    if (isJob(spec)) return scheduleSettingsOf(spec) === undefined;
    return ("serviceId" in of ? of : memberOf(this.lastGood, of.name))?.hasCompleted === true;
  }

  /** Whether the services have the release's specs. What no rollback changes does not count: services that run once, and rotated secrets. */
  matches(release: Release): boolean {
    const rotated = (spec: ServiceSpec): ServiceSpec => withoutRevoked(this.view, spec);
    return [...this.services.values(), ...release.services].every(
      (each) => this.runsOnce(each) || isMinor(this.#manualChangesSince(release, each.name, rotated)),
    );
  }

  /** The newest deploy that changed the service to exactly its present spec. */
  deployThatSent(name: string): Release | undefined {
    const deploys = this.releases.filter(({ origin, rollbackTo }) => origin !== undefined && !rollbackTo);
    return deploys.find((each) => each.changed.includes(name) && this.changesSince(each, name).length === 0);
  }

  /** How the service differs from the release. */
  changesSince(release: Release | undefined, name: string): readonly string[] {
    const before = this.specIn(release, name);
    const service = this.services.get(name);
    if (before && service) return this.changesBetween(before, this.specOf(service));
    return before ? ["removed"] : service ? ["added"] : [];
  }

  /**
   * Like `changesSince`, with one exception. Scaling a service that is a sidecar only for its `volumes_from` also
   * removes its sidecar labels ("unpairs" it). That counts as a change of the replicas alone.
   */
  #manualChangesSince(
    release: Release | undefined,
    name: string,
    adapt = (spec: ServiceSpec) => spec,
  ): readonly string[] {
    const before = this.specIn(release, name);
    const service = this.services.get(name);
    if (!before || !service) return this.changesSince(release, name);
    const spec = this.specOf(service);
    return this.changesBetween(adapt(isPaired(before) && isUnpaired(spec) ? unpaired(before) : before), adapt(spec));
  }

  /** New content of an external secret or config is no difference, because no rollback undoes it. */
  changesBetween(released: ServiceSpec, spec: ServiceSpec): readonly string[] {
    let changes = releaseChanges(released, spec);
    if (changes.includes("secrets") || changes.includes("configs"))
      changes = releaseChanges(
        restoredSpec(this.view, released, undefined, false),
        restoredSpec(this.view, spec, undefined, false),
      );
    return changes.filter((part) => part !== "mounts" || !deepEqual(sortedMounts(released), sortedMounts(spec)));
  }

  /** The last good release and those after it. After a failed deploy, a service may have its spec from any of them. */
  get recent(): readonly Release[] {
    return this.releases.filter(({ number }) => number >= (this.lastGood?.number ?? 0));
  }

  /** What users have changed without a deploy. */
  differences(releases = this.recent): readonly Difference[] {
    const names = new Set([...this.services.keys(), ...(releases[0]?.services.map(({ name }) => name) ?? [])]);
    return [...names].flatMap((name) => {
      // Compare the service with the release that it differs from least.
      const [changes = []] = releases
        .map((each) => this.#manualChangesSince(each, name))
        .sort((a, b) => a.length - b.length);
      return changes.length > 0 ? { name, changes } : [];
    });
  }

  /** Like `differences`, but also with the manual changes that got a release of their own for a restore point. */
  hotfixes(): readonly Difference[] {
    // Only a release that a deploy or a rollback made has an `origin`.
    const deployed = this.releases.find(({ origin }) => origin);
    return this.differences(deployed && deployed !== this.releases[0] ? [deployed] : this.recent);
  }

  /** Whether users have done more than restart, scale and take down since the last release. */
  get hasDrifted(): boolean {
    return this.differences().some((each) => this.#isMajor(each));
  }

  /** The same since the last deploy. */
  get hasHotfixes(): boolean {
    return this.hotfixes().some((each) => this.#isMajor(each));
  }

  #isMajor({ name, changes }: Difference): boolean {
    return !isMinor(changes) && !this.isDown(name);
  }

  /** The last good release if anything came after it, and otherwise the good release before it. */
  get rollbackTarget(): Release | undefined {
    const [newest] = this.releases;
    // A rollback is under way, so another one has the same target.
    if (newest?.rollbackTo && newest.result === "deploying") return this.release(newest.rollbackTo);
    const mayBeGood = newest?.result === "converged" || newest?.result === "deploying" || newest?.awaitsStart;
    // A later deploy failed before its first change. There is nothing to undo, so the stack stays at this release.
    if (newest?.precedesRefusal && mayBeGood) return newest;
    // The newest release has not converged, or a user has changed the services since.
    if (!newest || newest !== this.lastGood || !this.matches(newest)) return this.lastGood;
    let target = this.release(newest.previous);
    // A rollback never brings back a rotated secret, so a release that differs only in that would change nothing.
    while (target && this.#differsOnlyByRotation(target)) target = this.release(target.previous);
    return target;
  }

  #differsOnlyByRotation(release: Release): boolean {
    const hasRevoked = (member: ReleasedService): boolean =>
      revokedSecretsOf(this.view, this.specOf(member)).length > 0;
    return release.services.some(hasRevoked) && this.matches(release);
  }
}

const membersByName = new WeakMap<Release, ReadonlyMap<string, ReleasedService>>();

export function memberOf(release: Release | undefined, name: string): ReleasedService | undefined {
  if (release === undefined) return undefined;
  if (!membersByName.has(release))
    membersByName.set(release, new Map(release.services.map((each) => [each.name, each])));
  return membersByName.get(release)?.get(name);
}

/** The parts in which two specs differ. A restart and a fresh login are no change of the application. */
export function releaseChanges(before: ServiceSpec, after: ServiceSpec): readonly string[] {
  if (before === after) return [];
  return specChanges(withoutToolLabels(before), withoutToolLabels(after)).filter(
    (part) => part !== "forced" && part !== "registry credentials",
  );
}

/** `docker service update` reorders the mounts, even without a flag that changes one. */
function sortedMounts({ task }: ServiceSpec): readonly Mount[] | undefined {
  return task?.container?.mounts.toSorted((a, b) => (a.target < b.target ? -1 : 1));
}

/** Leaves out the labels that repeat the image, name the CLI, describe the file and hold the pull policy. */
function withoutToolLabels(spec: ServiceSpec): ServiceSpec {
  const {
    "com.docker.stack.image": _,
    "skep.stack.client": __,
    "skep.stack.pull": ___,
    ...labels
  } = spec.annotations?.labels ?? {};
  return {
    ...spec,
    annotations: {
      name: "",
      labels: Object.fromEntries(Object.entries(labels).filter(([name]) => !isMetadataLabel(name))),
    },
  };
}

/** Whether at most the number of replicas has changed. */
export function isMinor(changes: readonly string[]): boolean {
  return changes.every((part) => part.startsWith("replicas "));
}
