// The words about releases that the command line and the dashboards share. Pure.

import { listSome } from "../../base/index.ts";
import type { StackHistory, StackRelease, StackState } from "../../docker/index.ts";
import { humanDuration, parseTimeMs } from "../words.ts";

export const holdText = "CI deploys (--auto) will fail until the stack is deployed manually, without --auto.";

/** `41d07e9 +dirty` */
export function commitText({ Commit = "", Dirty }: StackRelease): string {
  return `${Commit.slice(0, 7)}${Dirty ? " +dirty" : ""}`;
}

/** The changed services by their keys in the file. */
export function changedText(stack: string, { Changed }: StackRelease, max: number): string {
  return listSome(
    Changed.map((name) => (name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name)),
    max,
  );
}

export function messageText({ Author, RollbackTo, Message, Subject }: StackRelease): string {
  if (Author === undefined) return "changed outside a deploy";
  if (RollbackTo !== undefined) return `rollback to ${RollbackTo}${Message ? `: ${Message}` : ""}`;
  return Message || Subject || "";
}

/** `held`, `expires in 6 days`. Undefined: nothing is special about the stack. */
export function stateText({ Hold, Preview }: StackState, nowMs: number): string | undefined {
  if (Preview === undefined) return Hold && "held";
  const leftMs = parseTimeMs(Preview.ExpiresAt) - nowMs;
  if (Preview.Removing) return "being removed";
  return leftMs < 1_000 ? "expires soon" : `expires in ${humanDuration(leftMs).toLowerCase()}`;
}

/** What the list of releases does not show, in whole sentences. */
export function historyNotes({ Releases: [newest], Differences, LockedBy, Hold }: StackHistory): readonly string[] {
  return [
    ...(newest?.Error ? [`Release ${newest.Number}: ${newest.Error}.`] : []),
    ...Differences.map(({ Name, Changes }) => `${Name} differs from its last release: ${Changes.join(", ")}.`),
    ...(LockedBy ? [`The stack is locked for ${LockedBy}.`] : []),
    ...(Hold ? [`The stack is held: ${Hold.Reason}. ${holdText}`] : []),
  ];
}
