// Suggests a login when a registry refuses the pull of a task's image.

import { parseImage } from "../../../base/index.js";
import { taskSpecOf, type View } from "../../../store/index.js";

/** The words of Docker Hub, Distribution, GitHub, GitLab, Amazon, Google and Azure, through both image stores. */
const refusal =
  /pull access denied|no basic auth credentials|\bunauthorized\b|authentication required|authorization failed|insufficient_scope|failed to authorize|(?:^|": )denied\b|403 Forbidden/i;

export function loginHints(
  view: View,
  failures: readonly { readonly TaskID?: string; readonly Error: string }[],
): readonly string[] {
  return failures.flatMap(({ TaskID = "", Error }) => {
    const task = refusal.test(Error) ? view.table("task").get(TaskID) : undefined;
    // A task with a container has its image.
    if (task === undefined || task.status?.container?.containerId) return [];
    const registry = parseImage(taskSpecOf(view, task).task?.container?.image ?? "")?.domain;
    if (registry === undefined) return [];
    return [
      `'skep registry login -u USER --password-stdin ${registry}', because the registry requires a valid login`,
      "deploy with --with-registry-auth after 'docker login'",
      "correct the image's name",
    ];
  });
}
