/** The real clock, random source, disk, log and metrics, and the programs of this machine. */
export { systemClock } from "./clock.js";
export { credentialHelpers } from "./credential-helper.js";
export { deletedCodeOf } from "./deleted-code.js";
export { openDisk } from "./disk.js";
export { consumed, gathered } from "./gathered.js";
export { type LogFormat, type LogLevel, openLog } from "./log.js";
export { makeDirectories } from "./make-directories.js";
export { type MetricsRegistry, openMetrics } from "./metrics.js";
export { systemRandom } from "./random.js";
export { findPrograms, type ProgramEnd, pathDirectories, runProgram } from "./run-program.js";
export { killGroup, startSupervised, withUsualPriority } from "./supervised.js";
export { timeoutSignal } from "./timeout-signal.js";
export { noteStreamed } from "./young-garbage.js";
