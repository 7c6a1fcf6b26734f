// `skep backup run`. The request is stored, so the runs outlive this command and an election.
import { type BackupList, type BackupRequests, type BackupStatus } from "../../../docker/index.ts";
import { isCheckoutId } from "../../../model/index.ts";
import { anyArguments, type CommandContext, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { toggle } from "../../flags/basic.ts";
import { quietProgress } from "../../flags/shared.ts";
import { warn } from "../../io.ts";
import { dataIdOf } from "../volumes/data-id.ts";
import { ByteProgress } from "../volumes/progress.ts";
import { humanSize } from "../volumes/words.ts";
import { backupsOfProject } from "./projects.ts";
import { pauseText, separatePauseText, skippedTestText, unconfirmedText } from "./words.ts";

/** The time between two polls is a share of the time so far, so that the last one adds little to a short run. */
const poll = { share: 1 / 25, minMs: 40, maxMs: 200 };
const retryMs = 1_000;
/** The time that `backup run` waits for an unresponsive leader. */
const silenceMaxMs = 60_000;
/** More names would make the address too long. */
const namesMax = 20;

const stepTexts: Readonly<Record<NonNullable<BackupStatus["Progress"]>["Step"], string>> = {
  preparing: "preparing",
  copying: "copying while the tasks run",
  uploading: "uploading",
  dumping: "saving the dump",
  checking: "checking the repository",
  testing: "testing a restore",
  pruning: "waiting for the removal of old backups",
};

export const run = verb({
  name: "run",
  use: "[OPTIONS] [VOLUME|PROJECT...]",
  about: "Back up the given volumes or projects now (default: all volumes and the swarm state)",
  examples: [
    { about: "Back up everything now", command: "skep backup run" },
    {
      about: "Back up one volume and test that it can be restored",
      command: "skep backup run --test-restore shop_data",
    },
  ],
  args: anyArguments,
  offers: { names: ["volume"] },
  flags: {
    accept: toggle(
      "Confirm that a volume was replaced, emptied, shrunk or rolled back on purpose, so that restores use its new backups",
    ),
    check: toggle("Verify the backups afterwards by reading all of their data"),
    detach: toggle("Exit immediately instead of waiting for the backups", { short: "d" }),
    quiet: quietProgress,
    "test-restore": toggle("Verify the backups afterwards by restoring them to a temporary location"),
  },
  async run({ flags: { accept, check = false, detach, quiet = false, "test-restore": isTested }, args, client, io }) {
    const Volumes: string[] = [];
    for (const name of args.map(dataIdOf)) {
      // `--accept` is a statement about one volume's data.
      const ofProject = accept ? undefined : await backupsOfProject(name, client);
      Volumes.push(...(ofProject?.filter((each) => !isCheckoutId(each)) ?? [name]));
    }
    if (args.length > 0 && Volumes.length === 0) throw new CliError(`no volume of ${args.join(", ")} is backed up`);
    const requests = await client.post<BackupRequests>("/skep/v1/backups/run", {
      body: { Volumes, Accept: accept, Check: check, TestRestore: isTested, ListFiles: !detach },
    });
    if (detach) return io.stdout.write(requests.map(({ Name }) => `${Name}\n`).join(""));
    const stop = new AbortController();
    const forget = io.onInterrupt(() =>
      stop.abort(new CliError("the backups continue in the background: run 'skep backup ls' to check progress", 130)),
    );
    const failures: string[] = [];
    try {
      for await (const status of endedRuns(requests, { quiet, signal: stop.signal }, { client, io })) {
        const { Name, Last } = status;
        const untested = isTested ? status.RestoreTestObstacle : undefined;
        const tested = isTested && !untested && !status.RestoreTestError ? ", restore tested" : "";
        if (Last && !status.Error)
          io.stdout.write(
            `${Name}: saved ${savedText(Last)}${check && !status.CheckError ? ", checked" : ""}${tested}\n`,
          );
        if (Last?.Separate && !status.Error) warn([`${Name}: ${separatePauseText}`], io);
        const skipped = untested && !status.Error ? [skippedTestText(untested)] : [];
        const faults = [...skipped, ...faultsOf(status)].map((text) => `${Name}: ${text}`);
        // The exit code is about the volumes and the state. A problem reports the project files until they are saved.
        if (args.length === 0 && isCheckoutId(Name)) warn(faults, io);
        else failures.push(...faults);
      }
    } finally {
      forget();
    }
    if (args.length === 0 || args.some(isCheckoutId)) {
      const list = await client.get<BackupList>("/skep/v1/backups");
      warn(checkoutWarnings(list, args), io);
      if (args.length === 0) failures.push(...unsavedTexts(list));
    }
    if (failures.length > 0) throw new CliError(failures.join("\n"));
  },
});

/** Names the paths of a project's files on a node, its *checkout*, that this run has left out. */
function checkoutWarnings({ UnsavedPaths = [] }: BackupList, args: readonly string[]): readonly string[] {
  return UnsavedPaths.flatMap(({ Name, Reason, NeedsCheckouts, PartOf }) =>
    (args.length === 0 ? (NeedsCheckouts ?? PartOf) : args.includes(PartOf ?? ""))
      ? `${Name}: not saved, because ${Reason}`
      : [],
  );
}

function unsavedTexts({ Unsaved = [] }: BackupList): readonly string[] {
  const texts = Unsaved.flatMap(({ Name, Reason, Problem }) =>
    Problem ? `${Name}: not saved, because ${Reason}` : [],
  );
  return texts.length === 0 ? [] : [...texts, "Run 'skep system status' for suggested fixes."];
}

function savedText(last: NonNullable<BackupStatus["Last"]>): string {
  const pause = last.Pause > 0 ? `, paused for ${pauseText(last)}` : "";
  return `${last.Dump ? "a dump of " : ""}${humanSize(last.Size)} as ${last.ID.slice(0, 8)}${pause}`;
}

function faultsOf(status: BackupStatus): readonly string[] {
  const { Name, State, Error: error, CheckError, RestoreTestError } = status;
  if (error) return [error];
  return [
    ...(State === "unconfirmed" ? [unconfirmedText(Name, status)] : []),
    ...(RestoreTestError ? [`the restore test failed: ${RestoreTestError}`] : []),
    ...(CheckError ? [`the integrity check failed: ${CheckError}`] : []),
  ];
}

/** Yields each backup's status once its run has ended, which is when `Answered` reaches the request's number. */
async function* endedRuns(
  requests: BackupRequests,
  { quiet, signal }: { readonly quiet: boolean; readonly signal: AbortSignal },
  context: CommandContext,
): AsyncGenerator<BackupStatus, void, void> {
  const { io } = context;
  const open = new Map(requests.map(({ Name, Number: number }) => [Name, number]));
  let bar = new ByteProgress(io.stderr);
  for (const startMs = io.monotonic(); open.size > 0;) {
    await io.sleep(
      Math.min(poll.maxMs, Math.max(poll.minMs, Math.round((io.monotonic() - startMs) * poll.share))),
      signal,
    );
    const names = [...open.keys()].slice(0, namesMax);
    const { State, Backups } = await statusOf(names, signal, context);
    if (State !== "on") throw new CliError(`backups are now ${State}: run 'skep backup ls' for details`);
    const gone = names.find((name) => !Backups.some(({ Name }) => Name === name));
    if (gone !== undefined) throw new CliError(`volume ${gone} no longer exists in the swarm`);
    for (const status of Backups.filter(({ Name, Answered }) => Answered >= (open.get(Name) ?? 0))) {
      open.delete(status.Name);
      // The next bar must not overwrite the line of this outcome.
      bar = new ByteProgress(io.stderr);
      yield status;
    }
    const waiting = Backups.filter(({ Name }) => open.has(Name));
    const shown = waiting.find(({ Progress }) => Progress) ?? waiting.find(({ Obstacle }) => Obstacle);
    if (quiet || shown === undefined) continue;
    const { Name, Progress, Obstacle } = shown;
    const step = Progress ? stepTexts[Progress.Step] : `waiting, because ${Obstacle}`;
    const isEarlierRun = Progress?.Request !== undefined && Progress.Request < (open.get(Name) ?? 0);
    const text = isEarlierRun ? "waiting for an earlier run to finish" : step;
    bar.show(`${Name}: ${text}`, Progress?.DoneBytes ?? 0, Progress?.TotalBytes ?? 0);
  }
}

/** Waits out an election, or a restart of the daemon. Only a leader's answer counts. */
async function statusOf(
  names: readonly string[],
  signal: AbortSignal,
  { client, io }: CommandContext,
): Promise<BackupList> {
  const options = { query: { names: names.join(",") }, headers: { "Skep-Consistency": "linearizable" }, signal };
  for (const endMs = io.monotonic() + silenceMaxMs; ; await io.sleep(retryMs, signal)) {
    try {
      return await client.get<BackupList>("/skep/v1/backups", options);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof CliError)) throw error;
      if (io.monotonic() >= endMs)
        throw new CliError(`${error.message}\nThe backups will continue once the swarm has a leader.`);
    }
  }
}
