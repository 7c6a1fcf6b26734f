// The notes of a service: what a feature did last, and why it does not act now. A feature writes its note in the
// transaction of its action. Explain, events, metrics, the log and the dashboards only read the notes.

import { truncate, wallTime } from "../../base/index.ts";
import type { Service, ServiceNote } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { deepEqual } from "../equal.ts";

const messageMax = 500;

export interface Note {
  /** The word after `skep.` in the feature's labels. */
  readonly feature: string;
  /** `waiting`: the feature does not act, for a normal reason. `warning`: a person should look at it. */
  readonly kind: "action" | "waiting" | "warning";
  /** One of a few fixed words, such as `scaled-up`. Metrics have it as a label. */
  readonly reason: string;
  /** Whole sentences. Each new text is a write, so only an action should have figures that change. */
  readonly message: string;
}

/**
 * Adds a note to a service. A feature keeps its last action and one other note. An action ends that other note. Returns
 * the same object if the service is already waiting or warning with this note.
 */
export function withNote(service: Service, note: Note, nowMs: number): Service {
  const added = { ...note, message: truncate(note.message, messageMax), at: wallTime(nowMs) };
  const isAction = note.kind === "action";
  if (!isAction && service.notes.some((each) => deepEqual(each, { ...added, at: each.at }))) return service;
  const kept = service.notes.filter((each) => each.feature !== note.feature || (!isAction && each.kind === "action"));
  return { ...service, notes: [...kept, added] };
}

/** Ends the feature's wait or warning. Returns the same object if there is none. */
export function withoutNote(service: Service, feature: string): Service {
  const notes = service.notes.filter((note) => note.feature !== feature || note.kind === "action");
  return notes.length === service.notes.length ? service : { ...service, notes };
}

/** The notes that are still true after an update: those of the features whose labels stay the same. */
export function notesAfterUpdate({ notes }: Service, before: ServiceSpec, after: ServiceSpec): readonly ServiceNote[] {
  const labelsOf = ({ annotations }: ServiceSpec, feature: string) =>
    Object.fromEntries(
      Object.entries(annotations?.labels ?? {}).filter(([name]) => name.startsWith(`skep.${feature}`)),
    );
  return notes.filter(({ feature }) => deepEqual(labelsOf(before, feature), labelsOf(after, feature)));
}

/** The notes that a write added, oldest first. */
export function addedNotes(before: Service | undefined, after: Service | undefined): readonly ServiceNote[] {
  return after?.notes.filter((note) => !before?.notes.some((old) => deepEqual(old, note))) ?? [];
}
