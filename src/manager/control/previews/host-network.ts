// A preview on the host's network can take a port that a regular service frees during a restart.

import { listSome } from "../../../base/index.js";
import type { Service } from "../../../gen/skep/v1/objects.js";
import { stackOf } from "../../../model/index.js";
import { previewOf, specOf, type View } from "../../../store/index.js";

/** Only warns, because no spec says which ports a program listens on. */
export function previewHostWarnings(view: View, service: Service): readonly string[] {
  const isPreview = (each: Service): boolean => previewOf(view, stackOf(specOf(view, each))) !== undefined;
  const isOnHost = (each: Service): boolean =>
    specOf(view, each).task?.networks.some(({ target }) => view.table("network").get(target)?.driver === "host") ??
    false;
  if (!isPreview(service) || !isOnHost(service)) return [];
  const names = [...view.table("service").all()].flatMap((each) =>
    isOnHost(each) && !isPreview(each) ? each.name : [],
  );
  if (names.length === 0) return [];
  return [
    `${service.name} shares the host's network with ${listSome(names, 3)}. If it listens on the same port, it can receive their traffic. Give the preview its own ports, or another network.`,
  ];
}
