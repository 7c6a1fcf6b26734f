// Remembers which image each tag of a Compose project stands for. Docker Compose relies on the engine's tags for this,
// but the nodes of a swarm share none. A *build* is a tag with its digest. Pure.
//
// For example, `web` runs `app:1` with the digest OLD:
//
// 1. `compose pull` finds the digest NEW. `withChosen` stores it, and notes that it replaces OLD.
// 2. At the next `up`, `nextBuildOf` gives `web` the build NEW.
// 3. If a user had set `web` to OLD by hand in between, `withDeclined` would have noted that, and `web` would keep it.

import { isStoredImage, shortestImageName } from "../../../base/index.ts";
import type { ChosenBuild, ImageBuild, Project } from "../../../gen/skep/v1/projects.ts";
import { MountType, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { projectEntriesMax, releasedServicesMax } from "../../../model/index.ts";

/** By the service's name. */
export type Builds = ReadonlyMap<string, ImageBuild>;

export interface ForgottenBuilds {
  /** Undefined: those of all services. */
  readonly services: readonly string[] | undefined;
  /** Only the builds that the managers store. */
  readonly isLocal: boolean;
}

export function buildOf({ annotations, task }: ServiceSpec): ImageBuild {
  return {
    tag: shortestImageName(annotations?.labels["com.docker.stack.image"] ?? ""),
    image: task?.container?.image ?? "",
    platforms: task?.placement?.platforms ?? [],
  };
}

/** The images from registries that a spec mounts, each under a name that no service has. */
export function mountedBuildsOf({ annotations, task }: ServiceSpec): readonly (readonly [string, ImageBuild])[] {
  return (task?.container?.mounts ?? [])
    .filter(({ type, source }) => type === MountType.IMAGE && !isStoredImage(source))
    .map(({ source, target }) => [
      `${annotations?.name}:${target}`,
      { tag: shortestImageName(source.replace(/@.*/, "")), image: source, platforms: [] },
    ]);
}

/** Whether the build names one image for good. */
export const isPinned = ({ tag, image }: ImageBuild): boolean => tag !== "" && image.includes("@");

/** What the services run, and what the removed services ran last. */
export function lastBuildsOf({ removedServices }: Project, running: Builds): Builds {
  const removed = removedServices.flatMap(({ name, build }) => (build ? [[name, build] as const] : []));
  return new Map([...removed, ...running]);
}

/** The chosen build of the service's tag, unless the service got its own build later. */
export function nextBuildOf({ builds }: Project, name: string, last: ImageBuild): ImageBuild {
  const chosen = builds.find(({ build }) => build?.tag === last.tag);
  if (!chosen?.build || chosen.declinedBy.includes(name)) return last;
  return chosen.replaces.includes(last.image) ? chosen.build : last;
}

/** Makes these builds replace whatever the services with their tags have now. */
export function withChosen(project: Project, builds: readonly ImageBuild[], running: Builds): Project {
  const last = [...lastBuildsOf(project, running).values()];
  const replacedBy = ({ tag }: ImageBuild) => [
    ...new Set(last.flatMap((each) => (each.tag === tag ? each.image : []))),
  ];
  return withChoices(
    project,
    builds.filter(isPinned).map((build) => ({ build, replaces: replacedBy(build), declinedBy: [] })),
  );
}

function withChoices(project: Project, choices: readonly ChosenBuild[]): Project {
  const byTag = new Map(choices.map((each) => [each.build?.tag, each]));
  const others = project.builds.filter(({ build }) => !byTag.has(build?.tag));
  return { ...project, builds: [...others, ...byTag.values()].slice(-projectEntriesMax) };
}

/** Remembers the running build of each tag, for a service that gets this tag later. A newer chosen build stays. */
export function withRunning(project: Project, running: Builds): Project {
  // The tags for which a `pull` or `build` has chosen an image that some service does not run yet.
  const upgraded = new Set(
    [...running].flatMap(([name, last]) => (nextBuildOf(project, name, last) === last ? [] : last.tag)),
  );
  const current = [...running.values()].filter((build) => isPinned(build) && !upgraded.has(build.tag));
  return withChoices(
    project,
    current.map((build) => ({ build, replaces: [], declinedBy: [] })),
  );
}

/** A user has given the service this build, so an earlier `pull` or `build` must not replace it. */
export function withDeclined(project: Project, name: string, { tag, image }: ImageBuild): Project {
  const wouldReplace = ({ build, replaces }: ChosenBuild): boolean =>
    build?.tag === tag && build.image !== image && replaces.includes(image);
  const builds = project.builds.map((each) => {
    if (!wouldReplace(each)) return each;
    return { ...each, declinedBy: [...new Set([...each.declinedBy, name])].slice(-releasedServicesMax) };
  });
  return { ...project, builds };
}

/** For `down --rmi`. A service that still runs gets an entry without a build, which its removal keeps. */
export function withoutBuilds(project: Project, { services, isLocal }: ForgottenBuilds, running: Builds): Project {
  const isOfKind = (build: ImageBuild | undefined): boolean => !isLocal || isStoredImage(build?.image ?? "");
  const named = [...lastBuildsOf(project, running)].filter(([name]) => services?.includes(name) ?? true);
  const names = named.flatMap(([name, build]) => (isOfKind(build) ? name : []));
  const isNamed = (build: ImageBuild | undefined): boolean =>
    !services || named.some(([, { tag }]) => tag === build?.tag);
  const isForgotten = ({ build }: ChosenBuild): boolean => isOfKind(build) && isNamed(build);
  const removed = new Map(project.removedServices.map((each) => [each.name, each]));
  for (const name of names)
    removed.set(name, { name, addresses: removed.get(name)?.addresses ?? [], isDown: true, build: undefined });
  return {
    ...project,
    builds: project.builds.filter((each) => !isForgotten(each)),
    removedServices: [...removed.values()],
  };
}

/** One build for each tag. That of a removed service takes the place of an outdated choice. */
export function buildsByTag(project: Project): readonly ChosenBuild[] {
  const byTag = new Map(project.builds.map((each) => [each.build?.tag, each]));
  for (const { name, build } of project.removedServices) {
    const chosen = byTag.get(build?.tag)?.build;
    if (build && chosen && nextBuildOf(project, name, build).image !== chosen.image)
      byTag.set(build.tag, { build, replaces: [], declinedBy: [] });
  }
  return [...byTag.values()];
}
