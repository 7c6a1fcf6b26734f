// `skep stack history`: the releases of a stack, newest first.

import { escapeControls, listSome } from "../../../base/index.ts";
import type { RestorePointInfo, StackHistory, StackRelease } from "../../../docker/index.ts";
import { snapshotTime } from "../../../model/index.ts";
import { oneArgument, verb } from "../../command.ts";
import { checkStackName } from "../../deploy/read/files.ts";
import { CliError } from "../../errors.ts";
import { toggle } from "../../flags/basic.ts";
import { listFormat } from "../../flags/shared.ts";
import { type Listing, renderListing } from "../../format.ts";
import { readStackHistory } from "../../releases/path.ts";
import { changedText, commitText, historyNotes, messageText, stateText } from "../../releases/words.ts";
import { ellipsis, humanDuration, parseTimeMs } from "../../words.ts";

const shownServicesMax = 4;
const shownMessageMax = 50;

export const history = verb({
  name: "history",
  use: "[OPTIONS] STACK",
  about: "Show the release history of a stack",
  examples: [{ about: "Show who deployed each release, and whether it succeeded", command: "skep stack history shop" }],
  args: oneArgument,
  offers: { names: ["stack"] },
  flags: { format: listFormat, "no-trunc": toggle("Do not truncate output") },
  async run({ flags: { format, "no-trunc": isWhole = false }, args: [stack = ""], client, io }) {
    checkStackName(stack);
    const found = await readStackHistory(stack, client);
    if (found.Releases.length + found.Services.length === 0 && !found.LockedBy && !found.Preview)
      throw new CliError(`nothing found in stack: ${stack}`);
    io.stdout.write(
      format === undefined
        ? stackHistoryText(stack, found, io.now(), isWhole)
        : renderListing(listing(stack, io.now(), true), found.Releases, { format, quiet: false }),
    );
  },
});

export function stackHistoryText(stack: string, found: StackHistory, nowMs: number, isWhole = false): string {
  const table = renderListing(listing(stack, nowMs, isWhole), found.Releases, { format: undefined, quiet: false });
  const none =
    found.Releases.length === 0 ? ["The next 'skep stack deploy' that changes a service will create a release."] : [];
  const end = found.Preview ? [`Preview: ${stateText(found, nowMs)}. Its volumes are deleted with it.`] : [];
  const notes = [...none, ...found.Releases.flatMap(pointNotes), ...historyNotes(found), ...end].map(
    (line) => `${escapeControls(line)}\n`,
  );
  return notes.length === 0 ? table : `${table}\n${notes.join("")}`;
}

/** A *restore point* is the backup taken just before a deploy, so it has the data of the previous release. */
function pointNotes({ Number: number, RestorePoints = [] }: StackRelease): readonly string[] {
  const stateOf = ({ State, Time = "", Error: error }: RestorePointInfo): string =>
    error
      ? `not saved, because ${error}`
      : `${snapshotTime(Date.parse(Time))}${State === "saved" ? "" : ", uploading"}`;
  return [...Map.groupBy(RestorePoints, stateOf)].map(([state, points]) => {
    const names = listSome(
      points.map(({ Volume, Copy }) => Copy ?? Volume),
      shownServicesMax,
    );
    return `Restore point of release ${number - 1}: ${names} (${state}).`;
  });
}

function listing(stack: string, nowMs: number, isWhole: boolean): Listing<StackRelease> {
  return {
    typeName: "*stack.releaseContext",
    headers: {
      Release: "RELEASE",
      Number: "NUMBER",
      Current: "CURRENT",
      Deployed: "DEPLOYED",
      CreatedAt: "CREATED AT",
      By: "BY",
      Commit: "COMMIT",
      Subject: "SUBJECT",
      Result: "RESULT",
      Changed: "CHANGED",
      Message: "MESSAGE",
    },
    table: "{{.Release}}\t{{.Deployed}}\t{{.By}}\t{{.Commit}}\t{{.Result}}\t{{.Changed}}\t{{.Message}}",
    quiet: "{{.Number}}",
    columns: (release) => ({
      Release: () => `${release.Number}${release.Current ? " *" : ""}`,
      Number: () => release.Number,
      Current: () => release.Current,
      Deployed: () => `${humanDuration(nowMs - parseTimeMs(release.CreatedAt)).toLowerCase()} ago`,
      CreatedAt: () => release.CreatedAt,
      By: () => release.Author ?? "-",
      Commit: () => commitText(release) || "-",
      Subject: () => escapeControls(release.Subject ?? ""),
      Result: () => release.Result,
      Changed: () => changedText(stack, release, isWhole ? Infinity : shownServicesMax) || "-",
      Message: () => ellipsis(escapeControls(messageText(release)), isWhole ? Infinity : shownMessageMax),
    }),
  };
}
