// Format 8 stored where the `ForceUpdate` tokens of a service's restarts begin, but not where they end. Pure.

import type { View } from "../view.ts";
import type { Write } from "./writes.ts";

/**
 * Sets the end of that range to the highest token. A restart raises the token but keeps the containers, and the range
 * tells it from a forced update. Each token so far belongs to a restart, because any other change has cleared the
 * range.
 */
export function* boundsOfRestarts(view: View): Iterable<Write> {
  for (const service of view.table("service").all()) {
    if (service.restartedFrom === undefined || service.restartedTo !== undefined) continue;
    const tokens = [...view.table("revision").by("service", service.id)].map(
      ({ spec }) => spec?.task?.forceUpdate ?? 0,
    );
    yield {
      kind: "put",
      table: "service",
      row: { ...service, restartedTo: Math.max(service.restartedFrom, ...tokens) },
    };
  }
}
