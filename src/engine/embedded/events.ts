// The embedded engine's events about containers, with Docker's names.

import type { ContainerEvent } from "../engine.js";
import type { ContainerChange, EmbeddedContainer } from "./container.js";

export interface EngineEvent {
  readonly wallMs: number;
  /** The container at the time of the event. */
  readonly container: EmbeddedContainer;
  /** Docker's names: `die`, `health_status: healthy` … */
  readonly action: string;
  readonly attributes: Readonly<Record<string, string>>;
}

export function eventForChange(
  change: Exclude<ContainerChange, { kind: "wrote" }>,
): [action: string, attributes?: Readonly<Record<string, string>>] {
  switch (change.kind) {
    case "health":
      return [`health_status: ${change.status}`];
    case "oom":
      return ["oom"];
    case "died":
      return ["die", { exitCode: String(change.code) }];
    default:
      return change satisfies never;
  }
}

const passthroughActions: readonly string[] = [
  "create",
  "start",
  "die",
  "destroy",
  "oom",
] satisfies ContainerEvent["action"][];

export function toContainerEvent({ container, action }: EngineEvent): ContainerEvent {
  const known = passthroughActions.includes(action) ? (action as ContainerEvent["action"]) : undefined;
  const labels = container.config.Labels;
  return {
    containerId: container.id,
    action: action.startsWith("health_status") ? "health" : (known ?? "other"),
    labels,
  };
}

/** Whether all `wanted` labels exist; "" accepts any value. */
export function matchesLabels(
  labels: Readonly<Record<string, string>>,
  wanted: Readonly<Record<string, string>>,
): boolean {
  return Object.entries(wanted).every(
    ([key, value]) => Object.hasOwn(labels, key) && (value === "" || labels[key] === value),
  );
}
