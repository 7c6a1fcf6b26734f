// Names the anonymous volumes of a service in `explain`, in `plan` and during a deploy.

import type { Convergence } from "../../../docker/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { anonymousText, hasOneSlot, isJob, type Note, nestedWarning } from "../../../model/index.ts";
import {
  addressConflictWarnings,
  anonymousVolumesOf,
  lateWriteWarnings,
  specOf,
  type View,
} from "../../../store/index.ts";
import { chosenPortWarnings, isJobUndone } from "../../control/index.ts";
import { activityOfService } from "../activity.ts";
import { convergenceOf } from "../convergence.ts";
import { diskWaitWarnings } from "../disk-waits.ts";
import { blockedPortsWarning } from "../networks/client-address.ts";
import { closedPortHints } from "../networks/closed-ports.ts";
import { portConflictWarnings } from "../networks/warnings.ts";
import { withProbation } from "../probation.ts";
import { keptFileWarnings } from "../project-files.ts";
import { closedRouteOf, idleHttpLabelText } from "../sites/notes.ts";
import { dataStartOf, startProgressOf } from "../slow-starts.ts";
import { unconfirmedWarnings } from "../unconfirmed.ts";

/**
 * The progress of a service's deploy, with the warnings to show beside it. `nested` are the anonymous volumes below a
 * named mount, which hide files from that mount. A closed port or a start that is overdue fails the deploy.
 */
export function convergenceWithWarnings(view: View, service: Service, nowMs: number): Convergence {
  const convergence = convergenceOf(view, service, nowMs);
  const closed = closedRouteOf(view, service, nowMs);
  const Warnings = [...anonymousVolumesOf(view, service).nested.map(nestedWarning), ...diskWaitWarnings(view, service)];
  const FinalWarnings = [
    ...unconfirmedWarnings(view, service),
    ...portConflictWarnings(view, service),
    ...chosenPortWarnings(view, specOf(view, service), service.endpoint?.ports),
    ...keptFileWarnings(view, service),
    ...lateWriteWarnings(view, service),
    ...addressConflictWarnings(view, service.id, specOf(view, service)),
    ...[blockedPortsWarning(view, specOf(view, service)) ?? []].flat(),
    ...[idleHttpLabelText(specOf(view, service)) ?? []].flat(),
  ];
  const Hints = closedPortHints(view, service);
  // Set while a task is still starting, and may be migrating its data.
  const start = dataStartOf(view, service, nowMs);
  const Activity = activityOfService(view, service, nowMs);
  const Start = startProgressOf(view, service, nowMs);
  const texts = {
    ...(Start && { Start }),
    ...(Activity && { Activity }),
    ...(start && { StartsWithData: true }),
    ...(isJobUndone(view, service) && { Undone: true }),
    ...(Warnings.length > 0 && { Warnings }),
    ...(FinalWarnings.length > 0 && { FinalWarnings }),
    ...(Hints.length > 0 && { Hints }),
  };
  if (closed?.isOverdue)
    return { ...convergence, ...texts, State: "failed", Reason: "port-closed", Error: closed.text };
  if (start?.isOverdue) {
    const Reason = start.isClosed ? "port-closed" : "slow-start";
    return { ...convergence, ...texts, State: "failed", Reason, Error: start.text };
  }
  return withProbation(view, service, { ...convergence, ...texts }, nowMs);
}

/** `before`: the view without the change, whose tasks know the image's volumes. */
export function anonymousPlanWarnings(before: View, draft: View, service: Service): readonly string[] {
  return anonymousVolumesOf(before, service, specOf(draft, service)).nested.map(nestedWarning);
}

/**
 * The notes on anonymous volumes. One that is mounted below a volume that the table `volume` tracks gets no note,
 * because that volume reports it as a problem.
 */
export function anonymousNotes(view: View, service: Service): readonly Note[] {
  const spec = specOf(view, service);
  const { nested, others } = anonymousVolumesOf(view, service);
  const feature = "data";
  const notes = nested
    .filter(({ ids }) => !ids.some((id) => view.table("volume").get(id)))
    .map((each): Note => ({ feature, kind: "warning", reason: "below-a-mount", message: nestedWarning(each) }));
  // `others` are the anonymous volumes outside any named mount. They get a note only in a service with one replica.
  if (others.length === 0 || !hasOneSlot(spec) || isJob(spec)) return notes;
  return [...notes, { feature, kind: "waiting", reason: "anonymous", message: anonymousText(service.name, others) }];
}
