// Translates between a project's record and the label of its config, which the CLI of 0.7 reads and writes. Pure.
// @compat 0.7

import type { ChosenBuild, Project } from "../../../gen/skep/v1/projects.js";
import { deepEqual, type LabelledImage, type ProjectLabel } from "../../../model/index.js";
import { chosenBuildOf } from "../../../store/index.js";
import { nextBuildOf, withChoices } from "./builds.js";

/** The label has one build for each tag, so that of a removed service takes the place of an outdated choice. */
export function labelOf(project: Project): ProjectLabel {
  const byTag = new Map(project.builds.map((each) => [each.build?.tag, each]));
  for (const { name, build } of project.removedServices) {
    const chosen = byTag.get(build?.tag)?.build;
    if (build && chosen && nextBuildOf(project, name, build).image !== chosen.image)
      byTag.set(build.tag, { build, replaces: [], declinedBy: [] });
  }
  const { sent, accepted, hadDefaults } = project;
  return { images: [...byTag.values()].map(labelledImageOf), sent, accepted, hadDefaults };
}

/** Applies what a client has changed in the label. */
export function withLabel(project: Project, before: ProjectLabel, after: ProjectLabel): Project {
  const isDropped = (tag: string | undefined): boolean =>
    before.images.some((each) => each.tag === tag) && !after.images.some((each) => each.tag === tag);
  const removedImagesOf = (tag: string) =>
    project.removedServices.flatMap(({ build }) => (build?.tag === tag ? build.image : []));
  const chosen = after.images
    .filter((each) => !before.images.some((old) => deepEqual(old, each)))
    .map((each) =>
      chosenBuildOf({ ...each, replaces: [...new Set([...each.replaces, ...removedImagesOf(each.tag)])] }),
    );
  const rest = {
    ...project,
    builds: project.builds.filter(({ build }) => !isDropped(build?.tag)),
    removedServices: project.removedServices.map((each) =>
      isDropped(each.build?.tag) ? { ...each, build: undefined } : each,
    ),
    sent: after.sent,
    accepted: after.accepted,
    hadDefaults: after.hadDefaults === true,
  };
  return withChoices(rest, chosen);
}

function labelledImageOf({ build, replaces, declinedBy }: ChosenBuild): LabelledImage {
  return {
    tag: build?.tag ?? "",
    image: build?.image ?? "",
    platforms: (build?.platforms ?? []).map(({ architecture, os }) => ({ Architecture: architecture, OS: os })),
    replaces: declinedBy.length > 0 ? [] : replaces,
  };
}
