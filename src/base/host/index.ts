/** The real clock and random source. The real disk, log and metrics are in files beside this one. */
export { systemClock } from "./clock.js";
export { credentialHelpers } from "./credential-helper.js";
export { openDisk } from "./disk.js";
export { type LogFormat, type LogLevel, openLog } from "./log.js";
export { type MetricsRegistry, openMetrics } from "./metrics.js";
export { systemRandom } from "./random.js";
