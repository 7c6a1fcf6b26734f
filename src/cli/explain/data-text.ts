// Turns the facts about a service's data into sentences.
import type { DataStep, ExplainedData, VolumeRecord } from "../../docker/index.ts";
import { dataName } from "../../model/index.ts";

const shownMax = 10;

export function dataLines({ Policy, Volumes, LeftOut }: ExplainedData): readonly string[] {
  const places = Volumes.slice(0, shownMax).map(placeText);
  const left = Volumes.length - places.length + LeftOut;
  return [
    `Data (policy ${Policy}): ${places.join("; ")}${left > 0 ? `; and ${left} more` : ""}.`,
    ...Volumes.flatMap(({ Problems }) => Problems.map(({ Message }) => `WARNING: ${Message}`)),
  ];
}

function placeText({ Name, Home, Loss, Rejoined, Move }: VolumeRecord): string {
  // A volume's home is the node that has its data. With `Loss`, that node no longer has it, and with `Rejoined`, it was
  // lost and another node has joined under its hostname.
  if (Home === undefined) return `${dataName(Name)} has no home node, so its next task starts with an empty volume`;
  const place = `${dataName(Name)} ${Loss || Rejoined ? "was" : "is"} on ${Home.Hostname}`;
  if (Move === undefined) return place;
  return Move.To.ID === Home.ID
    ? `${place}, for a backup or restore`
    : `${place}, and is moving to ${Move.To.Hostname}`;
}

/** `verb`: `would` in a plan, `will` after the change. */
export function stepLines(steps: readonly DataStep[], leftOut: number, verb: "would" | "will"): readonly string[] {
  const more = leftOut === 0 ? [] : [`… and ${leftOut} more ${leftOut === 1 ? "volume" : "volumes"}.`];
  return [...steps.map((step) => stepLine(step, verb)), ...more];
}

function stepLine({ Volume, Task, Effect, From, To, Reason }: DataStep, verb: string): string {
  const data = dataName(Volume);
  switch (Effect) {
    case "stays":
      return `The ${data} ${verb} stay on ${From}, with ${Task}.`;
    case "copied":
      return `The ${data} ${verb} be copied from ${From} to ${To}. ${Task} ${verb} stop only during the final sync.`;
    case "new":
      return (
        `The ${data} has no home node yet. ` +
        `${Task} ${verb} use an existing copy if a node has one, or start with no data.`
      );
    case "unused":
      return `The ${data} ${verb} stay on ${From}, and ${Task} ${verb} no longer use it.`;
    case "cannot move":
      return `WARNING: The ${data} cannot be moved off ${From}: ${Reason}. ${Task} ${verb} keep running there unchanged.`;
    case "waits":
      return `WARNING: ${Task} ${verb} not run. It ${verb} wait for the ${data} on ${From}.`;
    case "left behind":
      return `WARNING: The ${data} ${verb} be left behind on ${From}. ${Task} ${verb} start on ${To} without that data.`;
    default:
      return Effect satisfies never;
  }
}
