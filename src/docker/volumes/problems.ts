// Says what is wrong with a volume, and what would help.

import { humanDuration, shellQuote } from "../../base/index.ts";
import { copyName, dataName, isBindDirectory, type NestedVolume, nestedRemedy, nestedText } from "../../model/index.ts";
import type { VolumeNode, VolumeProblem, VolumeRecord } from "./volume.ts";

type Facts = Omit<VolumeRecord, "Problems">;

interface Circumstances {
  readonly nowMs: number | undefined;
  /** The backup target has the volume. */
  readonly hasSnapshot: boolean;
  /** The copies with writes that a failover, a restore or `volume forget` has left behind. */
  readonly leftBehind: readonly CopyPlace[];
}

/** A name that is undefined stands for the node's set-aside copies. */
export interface CopyPlace {
  readonly name: string | undefined;
  readonly hostname: string;
}

/** Lists a volume's problems, the worst first. Its *home* is the node that has its data. */
export function problemsOfVolume(record: Facts, circumstances: Circumstances): readonly VolumeProblem[] {
  const { nowMs, hasSnapshot, leftBehind: copies } = circumstances;
  return [lostHome(record, nowMs, hasSnapshot), leftBehind(record, copies), failedMove(record)].flatMap(
    (problem) => problem ?? [],
  );
}

/** The command that extracts the files of one copy of the volume `id`. `purpose` follows the command. */
export function copyRemedy(id: string, { name, hostname }: CopyPlace, purpose: string): string {
  if (name === id || (name !== undefined && !isBindDirectory(id)))
    return `'skep volume backup ${shellQuote(name)} --node ${hostname} -o FILE' ${purpose}`;
  return isBindDirectory(id)
    ? `look for the files in ${name ?? copyName(id, "aside", "*")} on ${hostname}`
    : `'skep volume ls --node ${hostname}' to find the set-aside copy`;
}

/** The record with a problem for each anonymous volume that is below it. */
export function withNestedProblems(record: VolumeRecord, nested: readonly NestedVolume[]): VolumeRecord {
  const added = nested
    .filter(({ ids }) => ids.includes(record.Name))
    .map(
      (each): VolumeProblem => ({
        Kind: "anonymous volume",
        Message: `${nestedText(each)}.`,
        WouldHelp: [nestedRemedy(each)],
      }),
    );
  return added.length === 0 ? record : { ...record, Problems: [...record.Problems, ...added] };
}

type ProblemCheck = (record: Facts) => VolumeProblem | undefined;

function lostHome(record: Facts, nowMs: number | undefined, hasSnapshot: boolean): VolumeProblem | undefined {
  const { Name, Home, Loss, Services } = record;
  if (Home === undefined || (Home.State === "ready" && !Loss) || Services.length === 0) return undefined;
  const [state, ...first] = lossOf(record, Home);
  const forget = `'skep volume forget ${shellQuote(Name)}' to start with an empty volume`;
  const isAway = Home.State === "down" && !record.Rejoined;
  return {
    Kind: "lost home",
    Message: `The ${dataName(Name)} of ${Services.join(", ")} ${state}.`,
    WouldHelp: [
      ...first,
      ...(hasSnapshot ? [`'skep backup restore ${shellQuote(Name)}' to restore its latest backup`] : []),
      ...(isBindDirectory(Name) ? [] : restores(record, Home, nowMs)),
      isAway ? `${forget} if ${Home.Hostname} is permanently lost` : forget,
    ],
  };
}

/** The state of the data, and the remedies that lose none of it. */
function lossOf({ Name, Loss, Rejoined }: Facts, { Hostname, State }: VolumeNode): readonly [string, ...string[]] {
  const putBack = isBindDirectory(Name) ? [`put the directory back on ${Hostname}`] : [];
  if (Rejoined) return [`was on ${Hostname}, which has rejoined without it`, ...putBack];
  if (State === "down") return [`is on ${Hostname}, which is down`, `bring ${Hostname} back`];
  if (State === "removed") return [`is on ${Hostname}, which has left the swarm`, `rejoin ${Hostname} to the swarm`];
  if (Loss === "missing") return [`is missing on ${Hostname}`, ...putBack];
  const accept = `'skep volume dismiss ${shellQuote(Name)}' if you have put the data there yourself`;
  return [`was replaced on ${Hostname} by a different one with the same name`, accept];
}

const staleShownMax = 3;

function restores({ Name, Stale = [] }: Facts, home: VolumeNode, nowMs: number | undefined): readonly string[] {
  const node = home.State === "ready" ? "" : " --node NODE";
  const older = Stale.slice(0, staleShownMax).map(({ Node, LastWrite }) => {
    const age =
      nowMs === undefined ? `at ${LastWrite}` : `${humanDuration(nowMs - Date.parse(LastWrite)).toLowerCase()} ago`;
    const backup = `'skep volume backup ${shellQuote(Name)} --node ${Node.Hostname} -o FILE'`;
    return `${backup} and restore that file, to use the stale copy that was last written ${age}`;
  });
  const rest = Stale.length - older.length;
  const more =
    rest > 0
      ? [
          `'skep volume inspect ${shellQuote(Name)}' to choose from ${rest} more stale ${rest === 1 ? "copy" : "copies"}`,
        ]
      : [];
  return [`'skep volume restore ${shellQuote(Name)} -i FILE${node}' to restore a backup`, ...older, ...more];
}

const leftBehind = ({ Name, Warning }: Facts, copies: readonly CopyPlace[]): VolumeProblem | undefined =>
  Warning && {
    Kind: "left behind",
    Message: `${Warning.Message}.`,
    WouldHelp: [
      `'skep volume inspect ${shellQuote(Name)}' to compare the copies`,
      ...copies.map((copy) => copyRemedy(Name, copy, "to save the old copy")),
      `'skep volume dismiss ${shellQuote(Name)}' to dismiss this problem`,
    ],
  };

const failedMove: ProblemCheck = ({ Name, Home, Failure }) => {
  if (Failure === undefined) return undefined;
  const { To, Count, Message, Requested } = Failure;
  const what = To ? `The move of ${dataName(Name)} to ${To.Hostname} failed` : `The ${dataName(Name)} cannot be moved`;
  const stays = Home ? ` The data stays on ${Home.Hostname}.` : "";
  const remedy =
    isBindDirectory(Name) && !To
      ? `'skep volume move ${shellQuote(Name)} NODE' to move it`
      : "fix the cause, and Skep retries automatically";
  return {
    Kind: "failed move",
    Message: `${what}${To && Count > 1 ? ` ${Count} times` : ""}: ${Message}.${stays}`,
    WouldHelp: Requested
      ? [
          `'skep volume move ${shellQuote(Name)} NODE' to try again`,
          `'skep volume dismiss ${shellQuote(Name)}' to dismiss this problem`,
        ]
      : [remedy, "undo the drain or the constraint"],
  };
};
