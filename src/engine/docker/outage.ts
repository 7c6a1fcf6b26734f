// Finds out whether a container exited by itself or was ended by a restart of Docker Engine. An engine keeps its events
// only in memory, so if none reports the container's end, it ended with the engine's previous process.

import type { Outage } from "../engine.ts";
import { object, text } from "./json.ts";

/** The number of events an engine keeps. If it returns so many, older ones may be missing. */
const eventsKept = 256;

export function outageFromEvents(events: readonly unknown[], containerId: string): Outage | undefined {
  const own = events.map(object).filter((event) => text(object(event["Actor"])["ID"]) === containerId);
  const hasEvent = (action: string): boolean => own.some((event) => text(event["Action"]) === action);
  // An engine without live restore kills containers that still run when it comes back.
  if (hasEvent("die")) return hasEvent("kill") ? "crashed" : "none";
  return events.length < eventsKept ? "stopped" : undefined;
}
