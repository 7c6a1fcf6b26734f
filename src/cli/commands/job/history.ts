// `skep job history`: the kept runs of a scheduled job, newest first.
import { escapeControls } from "../../../base/index.js";
import type { JobHistory, JobRun } from "../../../docker/index.js";
import { type Client, segment } from "../../client.js";
import { oneArgument, verb } from "../../command.js";
import { needsNewerManagers } from "../../errors.js";
import { showDuration } from "../../flags/quantities.js";
import { listFormat } from "../../flags/shared.js";
import { type Listing, renderListing } from "../../format.js";
import { humanDuration, parseTimeMs } from "../../words.js";

export const history = verb({
  name: "history",
  use: "[OPTIONS] JOB",
  about: "Show the last runs of a job, and the runs that did not start",
  args: oneArgument,
  offers: { names: ["service"] },
  flags: { format: listFormat },
  async run({ flags, args: [name = ""], client, world }) {
    const { Runs, TimeZone } = await readHistory(name, client);
    world.stdout.write(renderListing(listing(world.now(), TimeZone), Runs, { format: flags.format, quiet: false }));
  },
});

export function readHistory(name: string, client: Client): Promise<JobHistory> {
  return client.get<JobHistory>(`/skep/v1/jobs/${segment(name)}`).catch(needsNewerManagers("job"));
}

function listing(nowMs: number, timeZone: string): Listing<JobRun> {
  // Swedish writes a time as ISO 8601 does.
  const local = (time: string): string => new Date(parseTimeMs(time)).toLocaleString("sv", { timeZone });
  return {
    typeName: "*job.runContext",
    headers: {
      Run: "RUN",
      Due: `DUE (${timeZone})`,
      Started: "STARTED",
      StartedAt: "STARTED AT",
      Duration: "DURATION",
      State: "STATE",
      ExitCode: "EXIT CODE",
      Message: "MESSAGE",
    },
    table: "{{.Run}}\t{{.Due}}\t{{.Started}}\t{{.Duration}}\t{{.State}}\t{{.ExitCode}}\t{{.Message}}",
    quiet: "{{.Run}}",
    columns: ({ Number: number, DueAt, LastDueAt, StartedAt, EndedAt, State, ExitCode, Message = "" }) => ({
      Run: () => number ?? "",
      Due: () => (DueAt ? [DueAt, ...(LastDueAt ? [LastDueAt] : [])].map(local).join(" to ") : "manual"),
      Started: () => (StartedAt ? `${humanDuration(nowMs - parseTimeMs(StartedAt)).toLowerCase()} ago` : ""),
      StartedAt: () => StartedAt ?? "",
      Duration: () => {
        const ms = (EndedAt ? parseTimeMs(EndedAt) : nowMs) - parseTimeMs(StartedAt);
        return StartedAt ? showDuration(Math.max(0, Math.round(ms / 1000)) * 1e9) : "";
      },
      State: () => State,
      ExitCode: () => ExitCode ?? "",
      Message: () => escapeControls(Message),
    }),
  };
}
