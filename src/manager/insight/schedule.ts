// What a plan says about a scheduled job.

import type { Service } from "../../gen/skep/v1/objects.js";
import { isScheduled, type Note, scheduleText } from "../../model/index.js";
import type { View } from "../../store/index.js";

export function forecastSchedule(_: View, service: Service): Note | undefined {
  if (!isScheduled(service)) return undefined;
  return { feature: "cron", kind: "waiting", reason: "scheduled", message: scheduleText(service) };
}
