// Zones: groups of nodes with low latency between them. manager/zones assigns them.

import type { Node } from "../../gen/skep/v1/objects.ts";

/** The node label that overrides the measured zone. */
export const zoneLabel = "skep.zone";

/** The zone of every node until a measurement or a label says otherwise. */
export const defaultZone = "zone-1";

/** The round-trip time up to which two zones merge. */
export const nearMs = 5;

export function zoneOf({ spec, zoneIndex }: Node): string {
  return spec?.annotations?.labels[zoneLabel] || (zoneIndex ? `zone-${zoneIndex + 1}` : defaultZone);
}
