// Draws the tasks of a node as the cells of a honeycomb, with a comb for each service.

import type { TaskOverview } from "../../../../docker/index.ts";
import type { Board, Health } from "../../../board/board.ts";
import { taskHealth } from "../../../board/health.ts";
import { byName, taskNameOf, taskTag } from "../../../board/select.ts";
import { linkTo } from "../route.ts";

const healthLabels: Readonly<Record<Health, string>> = {
  ok: "running",
  busy: "starting",
  warning: "waiting",
  failed: "lost",
  idle: "stopping",
};

/** The most cells shown. Above this number, running tasks are left out first. */
const cellsMax = 600;
const cellWidth = 24;
const rowHeight = 21;
const hexagon = "m0-11 9.5 5.5v11l-9.5 5.5-9.5-5.5v-11z";
const ring = "m-5.5 0a5.5 5.5 0 1 0 11 0a5.5 5.5 0 1 0-11 0";
const healthIcons: Partial<Record<Health, string>> = { warning: "m0-5v6m0 4v.1", failed: "m-3.5-3.5 7 7m0-7-7 7" };

/** A node with more tasks has smaller cells, and longer rows of them. */
const largeCellsMax = 120;
const sizes = { large: { cellPx: 19, columns: 11 }, small: { cellPx: 9, columns: 24 } };

/** The cells of each service, followed by its name. */
export function Honeycomb({ board, tasks }: { board: Board; tasks: readonly TaskOverview[] }) {
  if (tasks.length === 0) return <p class="honeycomb muted">No tasks</p>;
  const size = tasks.length > largeCellsMax ? sizes.small : sizes.large;
  const groups = [...Map.groupBy(visibleTasks(board, tasks), ({ ServiceID }) => ServiceID)].map(([ID, own]) => ({
    ID,
    Name: board.services.get(ID)?.Name ?? "a removed service",
    own,
  }));
  return (
    <ul class="honeycomb">
      {byName(groups).map(({ ID, Name, own }) => (
        <li key={ID}>
          <a href={linkTo("service", ID)}>
            <Comb board={board} tasks={own} {...size} />
            <span>{Name}</span>
          </a>
        </li>
      ))}
      {tasks.length > cellsMax && <li class="muted">and {tasks.length - cellsMax} more</li>}
    </ul>
  );
}

function Comb(props: { board: Board; tasks: readonly TaskOverview[]; cellPx: number; columns: number }) {
  const { board, tasks, cellPx, columns } = props;
  const rows = Math.ceil(tasks.length / columns);
  const width = (rows > 1 ? columns + 0.5 : tasks.length) * cellWidth;
  const height = (rows - 1) * rowHeight + 26;
  return (
    <svg class="cells" viewBox={`-12 -13 ${width} ${height}`} width={(width * cellPx) / cellWidth} role="presentation">
      {tasks.map((task, at) => {
        const row = Math.floor(at / columns);
        const start = `M${((at % columns) + (row % 2) / 2) * cellWidth} ${row * rowHeight}`;
        const title = cellText(board, task);
        return <Cell key={task.ID} health={taskHealth(board, task)} isCanary={task.Canary} {...{ start, title }} />;
      })}
    </svg>
  );
}

/** `start` moves to its centre. */
function Cell(props: { health: Health; isCanary: boolean | undefined; start: string; title: string }) {
  const { health, isCanary, start, title } = props;
  const sign = healthIcons[health] ?? (isCanary && ring);
  return (
    <>
      <path class={health} d={start + hexagon}>
        <title>{title}</title>
      </path>
      {sign && <path class="sign" d={start + sign} />}
    </>
  );
}

function cellText(board: Board, task: TaskOverview): string {
  return [taskNameOf(board, task), taskTag(board, task), task.State].filter(Boolean).join(" · ");
}

export function CellLegend() {
  return [...Object.entries(healthLabels), ["ok", "canary"]].map(([health, word]) => (
    <span>
      <svg class="cells" viewBox="-13 -13 26 26" width="15" aria-hidden="true">
        <Cell health={health as Health} isCanary={word === "canary"} start="M0 0" title={word ?? ""} />
      </svg>
      {word}
    </span>
  ));
}

function visibleTasks(board: Board, tasks: readonly TaskOverview[]): readonly TaskOverview[] {
  const rank = (task: TaskOverview): number => Number(taskHealth(board, task) === "ok");
  const kept = tasks.length > cellsMax ? tasks.toSorted((a, b) => rank(a) - rank(b)).slice(0, cellsMax) : tasks;
  return kept.toSorted((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0));
}
