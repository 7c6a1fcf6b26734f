// Collects a service's *notes* for `explain` and `plan`: one sentence from each feature, such as autoscaling or
// canaries, on what it did last or will do.

import { millis } from "../../base/index.ts";
import type { ExplainedNote } from "../../docker/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import { labelWarnings, type Note, newerLabels } from "../../model/index.ts";
import { addressConflictWarnings, clusterLevel, revisionOf, type View } from "../../store/index.ts";
import { openRouteWarnings, zoneNote } from "../control/index.ts";
import { idleSocketLabelText } from "./access.ts";
import { backupNote } from "./backups/backups.ts";
import { forecastSchedule, lostTaskNotes } from "./jobs.ts";
import { timeText } from "./names.ts";
import { localClientsWarning } from "./networks/client-address.ts";
import { oldPayloadNotes, removedPayloadNotes } from "./payload-notes.ts";
import { affinityNote, groupNote, rebalanceBlockerNote, rebalanceForecast, splitGroupNote } from "./placement-notes.ts";
import { autoscaleForecast } from "./plan/autoscale.ts";
import { canaryForecast } from "./plan/canary.ts";
import { idleHttpLabelText, siteForecast } from "./sites/notes.ts";
import { anonymousNotes } from "./volumes/anonymous.ts";

/** Says what a feature will do with the service. Undefined: the service does not use the feature. */
type Forecast = (view: View, service: Service, nowMs: number) => Note | undefined;

const forecasts: readonly Forecast[] = [
  // One function for each feature.
  canaryForecast,
  forecastSchedule,
  groupNote,
  affinityNote,
  rebalanceForecast,
  autoscaleForecast,
  siteForecast,
  backupNote,
];

/** `draft` has the service as the change would leave it. */
export function plannedNotes(draft: View, service: Service, nowMs: number): readonly ExplainedNote[] {
  return forecasts.flatMap((forecast) => forecast(draft, service, nowMs) ?? []).map((note) => explained(note, nowMs));
}

/** The stored notes, and the labels without effect. The stock `stack deploy` hides the warnings of a new service. */
export function explainNotes(view: View, service: Service): readonly ExplainedNote[] {
  const { spec, meta } = revisionOf(view, service.id, service.revision);
  const aboutLabel = (reason: string, message: string): ExplainedNote =>
    explained({ feature: "labels", kind: "warning", reason, message }, millis(meta?.createdAt));
  const idleSocket = idleSocketLabelText(spec);
  const tooNew = newerLabels(spec, clusterLevel(view.cluster)).filter((label) => label.of(spec) !== undefined);
  return [
    ...service.notes.map((note) => explained(note as Note, millis(note.at))),
    ...[affinityNote, groupNote, splitGroupNote, backupNote, rebalanceBlockerNote, zoneNote]
      .flatMap((noteOf) => noteOf(view, service) ?? [])
      .map((note) => explained(note, millis(meta?.createdAt))),
    ...lostTaskNotes(view, service).map(({ note, atMs }) => explained(note, atMs)),
    ...anonymousNotes(view, service).map((note) => explained(note, millis(meta?.createdAt))),
    ...removedPayloadNotes(view, service).map((note) => explained(note, millis(meta?.updatedAt))),
    ...oldPayloadNotes(view, spec).map((note) => explained(note, millis(service.meta?.updatedAt))),
    ...addressConflictWarnings(view, service.id, spec).map((message) =>
      explained({ feature: "networks", kind: "warning", reason: "address-in-use", message }, millis(meta?.createdAt)),
    ),
    ...openRouteWarnings(view, service).map((message) =>
      explained({ feature: "sites", kind: "warning", reason: "public-route", message }, millis(meta?.createdAt)),
    ),
    ...[localClientsWarning(view, spec) ?? []]
      .flat()
      .map((message) =>
        explained({ feature: "networks", kind: "warning", reason: "local-clients", message }, millis(meta?.createdAt)),
      ),
    ...labelWarnings(spec).map((warning) => aboutLabel("no-effect", warning)),
    ...(idleSocket === undefined ? [] : [aboutLabel("no-effect", idleSocket)]),
    ...[idleHttpLabelText(spec) ?? []].flat().map((text) => aboutLabel("no-effect", text)),
    ...tooNew.map(({ name }) =>
      aboutLabel("older-manager", `The label ${name} needs a newer Skep version on every manager.`),
    ),
  ];
}

function explained({ feature, kind, reason, message }: Note, atMs: number): ExplainedNote {
  return { Feature: feature, Kind: kind, Reason: reason, Message: message, At: timeText(atMs) };
}
