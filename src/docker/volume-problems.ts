// Says what is wrong with a volume, and what would help.

import { dataName } from "../model/index.js";
import type { VolumeProblem, VolumeRecord } from "./volume.js";

/** The worst problem comes first. */
export function problemsOfVolume(record: Omit<VolumeRecord, "Problems">): readonly VolumeProblem[] {
  return [lostHome(record), leftBehind(record), failedMove(record)].flatMap((problem) => problem ?? []);
}

type ProblemCheck = (record: Omit<VolumeRecord, "Problems">) => VolumeProblem | undefined;

const lostHome: ProblemCheck = ({ Name, Home, Services }) => {
  if (Home === undefined || Home.State === "ready" || Services.length === 0) return undefined;
  const state = Home.State === "down" ? "is down" : "has left the swarm";
  const forget = `'skep volume forget ${Name}' to start empty`;
  return {
    Kind: "lost home",
    Message: `The ${dataName(Name)} of ${Services.join(", ")} is on ${Home.Hostname}, which ${state}.`,
    WouldHelp:
      Home.State === "down"
        ? [`bring ${Home.Hostname} back`, `${forget} if ${Home.Hostname} is lost for good`]
        : [`join ${Home.Hostname} again`, forget],
  };
};

const leftBehind: ProblemCheck = ({ Name, Warning }) =>
  Warning && {
    Kind: "left behind",
    Message: `${Warning.Message}.`,
    WouldHelp: [`'skep volume inspect ${Name}' to compare the copies`, `'skep volume dismiss ${Name}' to accept it`],
  };

const failedMove: ProblemCheck = ({ Name, Home, Failure }) => {
  if (Failure === undefined) return undefined;
  const { To, Count, Message, Requested } = Failure;
  const what = To ? `The move of ${dataName(Name)} to ${To.Hostname} failed` : `The ${dataName(Name)} cannot move`;
  const stays = Home ? ` The data stays on ${Home.Hostname}.` : "";
  return {
    Kind: "failed move",
    Message: `${what}${To && Count > 1 ? ` ${Count} times` : ""}: ${Message}.${stays}`,
    WouldHelp: Requested
      ? [`'skep volume move ${Name} NODE' to try again`, `'skep volume dismiss ${Name}' to accept it`]
      : ["remove the cause, and Skep tries again", "undo the drain or the constraint"],
  };
};
