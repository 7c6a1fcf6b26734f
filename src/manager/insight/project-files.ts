// Tells a deploy which of its files did not reach a synced directory.

import type { Service } from "../../gen/skep/v1/objects.js";
import { isWanted } from "../../model/index.js";
import { nodeNameById, type View } from "../../store/index.js";

const shownMax = 3;

export function keptFileWarnings(view: View, service: Service): readonly string[] {
  const texts = [...view.table("task").by("service", service.id)].flatMap((task) => {
    const kept = task.status?.container?.keptFiles;
    if (kept === undefined || !isWanted(task) || task.revision !== service.revision) return [];
    const more = kept.count > kept.paths.length ? ` and ${kept.count - kept.paths.length} more` : "";
    return `${service.name} did not get the project's version of ${kept.paths.join(", ")}${more}, because ${nodeNameById(view, task.nodeId)} has local changes there. Make the project and the node agree on the content, and deploy again.`;
  });
  return [...new Set(texts)].slice(0, shownMax);
}
