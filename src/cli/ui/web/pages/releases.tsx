// The releases of a stack, below its diagram.

import type { DatedRelease, StackRelease, StackReleases } from "../../../../docker/index.ts";
import type { Board, Health } from "../../../board/board.ts";
import { changedText, commitText, historyNotes, messageText } from "../../../releases/words.ts";
import { capitalize } from "../../../words.ts";
import { Age, Sentence, Status } from "../parts/basics.tsx";
import { useLimit } from "../parts/lists.tsx";
import { usePolled } from "../server.ts";

const healths: Readonly<Record<StackRelease["Result"], Health>> = {
  deploying: "busy",
  converged: "ok",
  failed: "failed",
  "rolled back": "warning",
  interrupted: "warning",
  superseded: "idle",
};

/** With more stacks, the page asks for all of them, because a URL has a limited length. */
const namedMax = 100;

/** Reads the releases of a page's stacks with one request. A label can give a stack any name, but a deploy cannot. */
export function useReleases(board: Board, stacks: readonly string[]) {
  const names = stacks.filter((name) => /^\w[\w.-]{0,99}$/.test(name));
  const query = new URLSearchParams(names.length > namedMax ? [] : names.map((name) => ["stack", name]));
  const path = names.length > 0 ? `releases?${query.toString()}` : undefined;
  const { value, error } = usePolled<readonly StackReleases[]>(path, board);
  return { releasesOf: (stack: string) => value?.find(({ Name }) => Name === stack), error };
}

export function Releases({ of: stack, nowMs }: { of: StackReleases | undefined; nowMs: number }) {
  const [releases, more] = useLimit(stack?.Releases ?? [], 4);
  if (stack === undefined || releases.length === 0) return null;
  return (
    <>
      <table class="card releases">
        <thead>
          <tr>
            <th>Release</th>
            <th>Change</th>
            <th>Result</th>
          </tr>
        </thead>
        <tbody>
          {releases.map((release) => (
            <Row key={release.Number} stack={stack.Name} release={release} nowMs={nowMs} />
          ))}
        </tbody>
      </table>
      {more}
      {historyNotes(stack).map((text) => (
        <p class="long note warning">
          <Sentence text={text} />
        </p>
      ))}
    </>
  );
}

function Row({ stack, release, nowMs }: { stack: string; release: DatedRelease; nowMs: number }) {
  const { Author, Current, CreatedAt, EndedAt, Result } = release;
  return (
    <tr>
      <td>
        <b>{release.Number}</b> {Current && <span class="tag">Current</span>}
        <p class="muted long">{Author && `by ${Author}`}</p>
      </td>
      <td>
        <p class="long">
          <span class="mono">{commitText(release)}</span> {messageText(release)}
        </p>
        <p class="muted long">{changedText(stack, release, 6)}</p>
      </td>
      <td>
        <Status health={healths[Result]}>{capitalize(Result)}</Status>
        <p class="muted">
          {EndedAt === undefined && (Author === undefined ? "recorded " : "began ")}
          <Age of={EndedAt ?? CreatedAt} nowMs={nowMs} />
        </p>
      </td>
    </tr>
  );
}
