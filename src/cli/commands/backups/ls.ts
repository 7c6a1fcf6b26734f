// `skep backup ls`
import type { BackupList, BackupStatus } from "../../../docker/index.ts";
import { testsRestores } from "../../../model/index.ts";
import { verb } from "../../command.ts";
import { toggle } from "../../flags/basic.ts";
import { listFormat } from "../../flags/shared.ts";
import { type Listing, renderListing } from "../../format.ts";
import { alignTable } from "../../table.ts";
import { humanDuration, parseTimeMs } from "../../words.ts";
import { humanSize } from "../volumes/words.ts";
import { errorsOf, pauseText, separatePauseText, skippedTestText } from "./words.ts";

export const ls = verb({
  name: "ls",
  aliases: ["list"],
  use: "[OPTIONS] [PROJECT]",
  about: "List the latest backup of each volume, and any data that is not backed up",
  args: { min: 0, max: 1 },
  offers: { names: ["stack"] },
  flags: { format: listFormat, quiet: toggle("Only display names", { short: "q" }) },
  async run({ flags: { format, quiet = false }, args: [project], client, io }) {
    const all = await client.get<BackupList>("/skep/v1/backups");
    const list = project === undefined ? all : partOf(all, project);
    io.stdout.write(renderListing(listing(parseTimeMs(list.At)), list.Backups, { format, quiet }));
    // A script reads only the rows, and its user still sees the rest.
    const isForPeople = !quiet && (format === undefined || format === "table");
    (isForPeople ? io.stdout : io.stderr).write(remarksOn(list, isForPeople));
  },
});

function partOf(list: BackupList, project: string): BackupList {
  const isOwn = ({ Services }: { readonly Services: readonly string[] }) =>
    Services.some((name) => name.startsWith(`${project}_`));
  return {
    ...list,
    Backups: list.Backups.filter(({ Stack }) => Stack === project),
    Unsaved: list.Unsaved?.filter(isOwn) ?? [],
    UnsavedPaths: list.UnsavedPaths?.filter(isOwn) ?? [],
  };
}

function remarksOn(
  { State, Target, Verify = "load", Backups, Unsaved = [], UnsavedPaths = [] }: BackupList,
  isForPeople: boolean,
): string {
  if (State === "off") return "\nBackups are not configured. Run 'skep backup init TARGET' to enable them.\n";
  const errors = Backups.flatMap((status) => errorsOf(status).map((text) => `${status.Name}: ${text}`));
  const rows = [...Unsaved, ...(isForPeople ? UnsavedPaths : [])].map(({ Name, Services, Reason }) =>
    [Name, Services.join(","), Reason].join("\t"),
  );
  const suspended =
    "Backups are suspended because this swarm was restored from a backup, or another swarm has taken over the target.";
  return [
    State === "suspended" ? `${suspended}\nRun 'skep backup init ${Target ?? "TARGET"}' to resume them.` : "",
    errors.join("\n"),
    Backups.flatMap(({ Name, RestoreTestObstacle: why }) => (why ? `${Name}: ${skippedTestText(why)}` : [])).join("\n"),
    Backups.flatMap(({ Name, Last }) => (Last?.Separate ? `${Name}: ${separatePauseText}` : [])).join("\n"),
    isForPeople && !testsRestores(Verify) ? `Restore tests are disabled (--verify ${Verify}).` : "",
    rows.length > 0 ? alignTable(["NOT BACKED UP\tUSED BY\tREASON", ...rows]).trimEnd() : "",
    isForPeople && Target !== undefined ? `Target: ${Target}` : "",
  ]
    .flatMap((text) => (text === "" ? [] : `\n${text}\n`))
    .join("");
}

function listing(nowMs: number): Listing<BackupStatus> {
  const distance = (time: string): string => humanDuration(Math.abs(nowMs - parseTimeMs(time))).toLowerCase();
  const ago = (time: string | undefined): string => (time ? `${distance(time)} ago` : "never");
  return {
    typeName: "*backup.backupContext",
    headers: {
      Name: "NAME",
      Node: "NODE",
      State: "STATE",
      LastBackup: "LAST BACKUP",
      LastBackupAt: "LAST BACKUP AT",
      Snapshot: "SNAPSHOT",
      Size: "SIZE",
      Pause: "PAUSE",
      LastCheck: "LAST CHECK",
      LastRestoreTest: "LAST RESTORE TEST",
      Schedule: "SCHEDULE",
      Keep: "KEEP",
      NextRunAt: "NEXT RUN AT",
      Generation: "GENERATION",
      Error: "ERROR",
    },
    table:
      "{{.Name}}\t{{.Node}}\t{{.State}}\t{{.LastBackup}}\t{{.Size}}\t{{.Pause}}\t{{.LastCheck}}\t{{.Schedule}}\t{{.LastRestoreTest}}",
    quiet: "{{.Name}}",
    columns: (status) => ({
      Name: () => status.Name,
      Node: () => status.Node ?? "",
      State: () => (status.Progress ? `${status.State}, ${status.Progress.Step}` : status.State),
      LastBackup: () => ago(status.Last?.At),
      LastBackupAt: () => status.Last?.At ?? "",
      Snapshot: () => status.Last?.ID.slice(0, 8) ?? "",
      Size: () => (status.Last ? humanSize(status.Last.Size) : ""),
      Pause: () => (status.Last ? pauseText(status.Last) : ""),
      LastCheck: () => ago(status.CheckedAt),
      LastRestoreTest: () => ago(status.RestoreTestedAt),
      Schedule: () => (status.State === "kept" ? "off" : status.Schedule),
      Keep: () => `${status.KeepDays}d`,
      NextRunAt: () => status.NextRunAt ?? "",
      Generation: () => String(status.Generation),
      Error: () => errorsOf(status).join("; "),
    }),
  };
}
