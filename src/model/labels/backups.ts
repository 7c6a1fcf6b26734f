// The labels that make exceptions from the nightly backups.

import { listSome, messageOf, splitCommand } from "../../base/index.ts";
import { MountType, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { type CronPattern, parsePattern } from "../jobs/schedule/pattern.ts";
import { bringsSettings } from "../volumes/directories.ts";
import { type DataUse, withKeptMounts, writtenDataOf } from "../volumes/uses.ts";
import { defineLabel, type SkepLabel } from "./label.ts";
import { oneOfWords, parseDurationMs } from "./values.ts";

const dayMs = 86_400_000;
export const backupDefaults = { schedule: "@daily", keep: "30d", keepMs: 30 * dayMs } as const;
/** The longest `skep.backup.keep`. */
const keepDaysMax = 3_650;
/** @limit Backups: characters in `skep.backup.dump` */
const dumpLengthMax = 4_096;

const scheduleValues = 'off, or a cron pattern such as "0 * * * *"';

export const backupSchedule = defineLabel<CronPattern | "off">({
  name: "skep.backup",
  grant: "none",
  values: scheduleValues,
  placeholder: "string",
  default: backupDefaults.schedule,
  help: 'Backup schedule of the service\'s volumes, in UTC ("off", or a cron pattern); overrides that of the swarm',
  parse(text) {
    const pattern = text === "off" ? undefined : patternOf(text);
    return typeof pattern === "string" ? undefined : (pattern ?? "off");
  },
  explain: (text) => `must be ${scheduleValues}, not ${JSON.stringify(text.slice(0, 64))}: ${faultIn(patternOf(text))}`,
});

/** Why the text cannot be the swarm's default schedule. */
export function defaultScheduleFault(text: string): string | undefined {
  return faultIn(patternOf(text)) || undefined;
}

export const backupKeep = defineLabel({
  name: "skep.backup.keep",
  grant: "none",
  values: `a duration from 2d to ${keepDaysMax}d`,
  placeholder: "duration",
  default: backupDefaults.keep,
  help: "How long daily backups are kept",
  parse(text) {
    const ms = /^\d{1,4}d$/.test(text) ? Number.parseInt(text, 10) * dayMs : (parseDurationMs(text) ?? 0);
    return ms >= 2 * dayMs && ms <= keepDaysMax * dayMs ? ms : undefined;
  },
});

export const backupDump = defineLabel({
  name: "skep.backup.dump",
  // It runs only in the service's own task, as a healthcheck does.
  grant: "none",
  values: 'a command such as "pg_dumpall -U postgres"',
  placeholder: "string",
  default: "the files are backed up",
  help: "Command whose output is backed up instead of the volume's files",
  modes: ["replicated"],
  parse(text) {
    const words = wordsOf(text);
    return typeof words === "string" ? undefined : words;
  },
  explain: (text) => `must be a command such as "pg_dumpall -U postgres": ${faultIn(wordsOf(text))}`,
  // A guess could leave the files of another volume in no backup.
  check: (_, spec): string | undefined =>
    new Set(dumpableDataOf(spec).map(({ id }) => id)).size > 1 && backupDumpPath.textIn(spec) === undefined
      ? `needs ${backupDumpPath.name}, because the service writes to several volumes: specify the path of the one that the dump covers`
      : undefined,
});

export const backupDumpPath: SkepLabel<string> = defineLabel({
  name: "skep.backup.dump.path",
  grant: "none",
  values: "the path of a volume in the container",
  placeholder: "string",
  default: "the service's only volume",
  help: "Path of the volume that the dump covers; the other volumes are backed up as files",
  needs: backupDump,
  parse: (text) => (text.startsWith("/") ? text : undefined),
  check(path, spec) {
    const targets = writtenDataOf(spec).map(({ mount }) => mount.target);
    return targets.includes(path)
      ? undefined
      : `must be the path of a volume that the service writes to: ${listSome(targets, 5)}`;
  },
});

export const backupLoad = defineLabel({
  name: "skep.backup.load",
  // It runs in a container with less rights than the service's task, and only for an admin's restore.
  grant: "none",
  values: 'a command such as "mariadb"',
  placeholder: "string",
  default: "a restore prints the dump",
  help: "Command that loads a dump into an empty database during a restore",
  needs: backupDump,
  parse: (text) => backupDump.parse(text),
  explain: (text) => `must be a command such as "mariadb": ${faultIn(wordsOf(text))}`,
});

export const backupReplicas = defineLabel({
  name: "skep.backup.replicas",
  grant: "none",
  ...oneOfWords(["all", "first"]),
  default: "all",
  help: 'Which per-replica volumes to back up ("all", or "first" if the replicas replicate their data)',
  modes: ["replicated"],
});

export const backupShrink = defineLabel({
  name: "skep.backup.shrink",
  grant: "none",
  ...oneOfWords(["report", "allow"]),
  default: "report",
  help: 'Whether data that suddenly shrinks counts as lost ("report", or "allow" for a queue or a compacted log)',
});

export const backupLabels = [
  backupSchedule,
  backupKeep,
  backupReplicas,
  backupShrink,
  backupDump,
  backupDumpPath,
  backupLoad,
];

/** The data that a dump without a path may stand for: the named volumes, else the bind mounts, else a single retained volume. */
export function dumpableDataOf(spec: ServiceSpec, serviceId?: string, slot?: number): readonly DataUse[] {
  const written = writtenDataOf(withKeptMounts(spec, []), serviceId, slot);
  const volumes = written.filter(({ mount }) => mount.type === MountType.VOLUME);
  const named = volumes.length > 0 ? volumes : written.filter(({ mount }) => !bringsSettings(mount.target));
  const retained = writtenDataOf(spec, serviceId, slot).filter(({ mount }) => mount.type === MountType.VOLUME);
  return named.length === 0 && retained.length === 1 ? retained : named;
}

/** The pattern, or the reason why the text is none. */
function patternOf(text: string): CronPattern | string {
  if (/^\s*(CRON_)?TZ=/.test(text)) return "its times are in UTC";
  return text.trim().startsWith("@") || text.trim().split(/\s+/).length === 5
    ? parsePattern(text)
    : "it needs 5 fields";
}

/** The words, or the reason why the text is no command. The reason quotes nothing, since a command may have a password. */
function wordsOf(text: string): readonly string[] | string {
  if (text.length > dumpLengthMax || text.includes("\0")) return `a string of at most ${dumpLengthMax} characters`;
  try {
    const words = splitCommand(text);
    if (!words[0]) return "it is empty";
    // Finds a leading `NAME=value`, and operators such as `|`, `&&`, `;`, `2>file` and `<`.
    const needsShell = /^\w+=/.test(words[0]) || words.some((word) => /^(\|\|?|&&|;|\d?>.*|<)$/.test(word));
    return needsShell ? "it is not run in a shell, so write sh -c '…' for pipes, redirections and variables" : words;
  } catch (error) {
    return messageOf(error);
  }
}

/** The parsers return a text in place of their result when they refuse. */
function faultIn(result: unknown): string {
  return typeof result === "string" ? result : "";
}
