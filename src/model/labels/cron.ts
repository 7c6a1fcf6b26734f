// The labels of a scheduled job.

import { isTimeZone } from "../jobs/schedule/due-times.ts";
import { parsePattern } from "../jobs/schedule/pattern.ts";
import { defineLabel } from "./label.ts";
import { durationMs, oneOfWords, wholeNumber } from "./values.ts";

export const cronDefaults = { timeZone: "UTC", overlap: "skip", deadlineMs: 3_600_000, history: 5 } as const;
/** The highest value of `skep.cron.history`. */
const runHistoryMax = 100;

const patternValues = 'a cron pattern such as "0 3 * * *"';

export const cronPattern = defineLabel({
  name: "skep.cron",
  grant: "none",
  values: patternValues,
  placeholder: "string",
  default: "a job runs when it is created or updated",
  help: 'Run the job on a schedule, such as "0 3 * * *"',
  modes: ["replicatedJob", "globalJob"],
  parse(text) {
    const pattern = parsePattern(text);
    return typeof pattern === "string" ? undefined : pattern;
  },
  explain(text) {
    const fault = parsePattern(text);
    if (typeof fault !== "string") return undefined;
    return `must be ${patternValues}, not ${JSON.stringify(text.slice(0, 64))}: ${fault}`;
  },
});

export const cronTimeZone = defineLabel({
  name: "skep.cron.timezone",
  grant: "none",
  values: "a time zone such as Europe/Berlin",
  placeholder: "string",
  default: cronDefaults.timeZone,
  help: "Time zone of the schedule",
  needs: cronPattern,
  parse: (text) => (isTimeZone(text) ? text : undefined),
});

export const cronOverlap = defineLabel({
  name: "skep.cron.overlap",
  grant: "none",
  ...oneOfWords(["skip", "replace", "queue"]),
  default: cronDefaults.overlap,
  help: 'Action when a run is due and the previous one is still running ("skip", "replace", "queue")',
  needs: cronPattern,
});

export const cronDeadline = defineLabel({
  name: "skep.cron.deadline",
  grant: "none",
  ...durationMs("1s", "8760h"),
  default: "1h",
  help: "How late a scheduled run may start before it is skipped",
  needs: cronPattern,
});

export const cronTimeout = defineLabel({
  name: "skep.cron.timeout",
  grant: "none",
  ...durationMs("1s", "8760h"),
  default: "no limit",
  help: "Timeout after which a run is stopped",
  needs: cronPattern,
});

export const cronHistory = defineLabel({
  name: "skep.cron.history",
  grant: "none",
  ...wholeNumber(1, runHistoryMax),
  default: String(cronDefaults.history),
  help: "Number of runs that are kept with their logs",
  needs: cronPattern,
});

export const cronLabels = [cronPattern, cronTimeZone, cronOverlap, cronDeadline, cronTimeout, cronHistory];
