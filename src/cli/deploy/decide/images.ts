// Writes a deploy's messages about images: those that no node can get, that have a new digest, or that could not be
// checked.

import { imageOf, isJob, modelOf, type ServiceSpec, stackImageLabel } from "../../../docker/index.ts";
import { writtenDataOf } from "../../../model/index.ts";
import { hasDigest } from "../../registry/image-names.ts";
import { lookupFix, uncheckedText } from "../../registry/unchecked-image.ts";
import { namesImage } from "../prepare/image-choice.ts";
import { type Trial } from "./draft.ts";

/** The refusal of a deploy that waits. Undefined: each image may reach a node. */
export function missingImagesError(changes: readonly Trial[], canDetach: boolean): string | undefined {
  const lines = missingImageLines(changes);
  const later = canDetach ? " If the image will be pushed later, deploy with --detach." : "";
  const remedy = `Nothing was changed. Check the name and the tag.${later}`;
  return lines.length === 0 ? undefined : [...lines, remedy].join("\n");
}

export function missingImageLines(changes: readonly Trial[]): readonly string[] {
  // A `pre_start` step that shares its service's image would repeat that service's line.
  return changes.flatMap(({ origin, missingImage, precedes, action }) =>
    missingImage && !precedes?.sharesImage && action !== "keep" ? `${origin}: ${missingImage}` : [],
  );
}

/** Names the services with data that restart although their file has not changed. */
export function newDigestWarnings(changes: readonly Trial[]): readonly string[] {
  return changes.flatMap(({ name, spec, present, plan, pullPolicy, isPinned }) => {
    // No warning is due if the user has set a pull policy, a build has chosen the image, or no task is replaced.
    if (pullPolicy || isPinned || !present || !plan.Rollout || imageOf(spec) === imageOf(present.Spec)) return [];
    const tag = spec.Labels?.[stackImageLabel] ?? "";
    // The tag is the same, and only the digest that the registry gave for it has changed.
    const isByLookUp = !hasDigest(tag) && namesImage(present.Spec, imageOf(spec).split("@")[0] ?? "");
    const isOnlyChange =
      plan.Changes.every(({ Field }) => !Field.startsWith("TaskTemplate.") || /\.(Image|Platforms)$/.test(Field)) &&
      spec.TaskTemplate.ForceUpdate === present.Spec.TaskTemplate.ForceUpdate;
    if (!isByLookUp || !isOnlyChange || !hasData(present.Spec)) return [];
    // Without a digest, nobody knows which build the tasks run.
    const cause = hasDigest(imageOf(present.Spec))
      ? `the registry has a new build of ${tag}`
      : `its image changes from the node's local copy of ${tag} to the one in the registry`;
    return (
      `${name} is stateful, and will restart only because ${cause}. ` +
      "Set pull_policy: missing to keep its current image, or pull_policy: always to silence this warning."
    );
  });
}

function hasData(spec: ServiceSpec): boolean {
  return writtenDataOf(modelOf(spec)).length > 0;
}

/** Names the services that may still run an old image after the deploy. Undefined: there are none. */
export function uncheckedImagesError(changes: readonly Trial[]): string | undefined {
  const failed = changes.flatMap((change) => {
    const { name, unchecked } = change;
    return unchecked && !unchecked.isLocal && !pullsTag(change) ? { name, ...unchecked } : [];
  });
  const lines = failed.map((each) => uncheckedText(each.name, each));
  const remedy = `${[...new Set(failed.map(lookupFix))].join(" ")} Or pin the image by digest. With --resolve-image changed, services keep their current images.`;
  return lines.length === 0 ? undefined : [...lines, remedy].join("\n");
}

/** Whether the change pulls the image's tag. Each new task pulls its tag, unless the spec has a digest. */
function pullsTag({ action, spec, plan }: Trial): boolean {
  if (action === "keep" || hasDigest(imageOf(spec))) return false;
  return action === "replace" || isJob(spec) || Boolean(plan.Rollout);
}
