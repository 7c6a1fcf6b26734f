// The merged log of a service. It follows new lines, and stands still while the reader has scrolled up.

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Board } from "../../../board/board.ts";
import type { LogEntry } from "../../../board/log.ts";
import { taskNameOf } from "../../../board/select.ts";
import { shortId } from "../../../words.ts";
import type { LogMessage } from "../../messages.ts";
import { clockTime, errorText } from "../format.ts";
import { emptyLog, withMessage } from "../log.ts";
import { Section, Sentence } from "../parts/basics.tsx";
import { useFilter } from "../parts/lists.tsx";
import { useEvents } from "../server.ts";

export function ServiceLog({ board, id }: { board: Board; id: string }) {
  const [log, setLog] = useState(emptyLog);
  const [paused, setPaused] = useState<readonly LogEntry[]>();
  const { query, matches, input } = useFilter("Filter lines");
  const box = useRef<HTMLDivElement>(null);
  const lastTop = useRef(0);
  useEvents<LogMessage>(`services/${id}/log`, { onMessage: (next) => setLog((old) => withMessage(old, next)) });
  const entries = paused ?? log.entries;
  const lines = useMemo(
    () =>
      entries.flatMap((entry) => {
        // An entry without a task is a notice about the log itself, for example that lines may be missing.
        if (entry.taskId === "")
          return (
            <div key={entry} class="long note warning">
              <Sentence text={errorText(entry.text)} />
            </div>
          );
        const task = board.tasks.get(entry.taskId);
        const name = task ? taskNameOf(board, task) : shortId(entry.taskId);
        if (!matches(name, entry.text)) return [];
        return (
          <p key={entry} class={entry.isStderr ? "stderr" : undefined}>
            <time class="muted">{clockTime(entry.atMs)}</time>
            <span class={`clip source line-${(task?.Slot ?? 0) % 4}`}>{name}</span>
            <span class="long">{entry.text}</span>
          </p>
        );
      }),
    [entries, query],
  );
  useLayoutEffect(() => {
    if (!paused) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [lines, paused]);
  const onScroll = ({ scrollHeight, scrollTop, clientHeight }: HTMLElement): void => {
    if (scrollHeight - scrollTop - clientHeight < 20) setPaused(undefined);
    else if (scrollTop < lastTop.current) setPaused(entries);
    lastTop.current = scrollTop;
  };
  const controls = (
    <div class="actions">
      {paused && (
        <button type="button" onClick={() => setPaused(undefined)}>
          Follow
        </button>
      )}
      {input}
    </div>
  );
  return (
    <Section title={paused ? "Log (paused)" : "Log"} aside={controls}>
      {log.error && (
        <p class="long note warning" role="alert">
          <b>No new lines are arriving. Reconnecting…</b> <Sentence text={errorText(log.error)} />
        </p>
      )}
      <div ref={box} class="card log mono" role="log" tabIndex={0} onScroll={(event) => onScroll(event.currentTarget)}>
        {lines.length > 0 ? (
          lines
        ) : (
          <div class="empty">{query ? "No line matches the filter." : "Waiting for lines…"}</div>
        )}
      </div>
    </Section>
  );
}
