/** The real clock, random source, disk, log and metrics, and the programs of this machine. */
export { systemClock } from "./clock.ts";
export { credentialHelpers } from "./credential-helper.ts";
export { deletedCodeOf } from "./deleted-code.ts";
export { openDisk } from "./disk.ts";
export { consumed, gathered } from "./gathered.ts";
export { LevelWriter } from "./level-writer.ts";
export { type LogFormat, type LogLevel, openLog } from "./log.ts";
export { makeDirectories } from "./make-directories.ts";
export { type MetricsRegistry, openMetrics } from "./metrics.ts";
export { systemRandom } from "./random.ts";
export { findPrograms, type ProgramEnd, pathDirectories, runProgram } from "./run-program.ts";
export { killGroup, startSupervised, withUsualPriority } from "./supervised.ts";
