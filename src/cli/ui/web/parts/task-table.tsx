// The tasks of a service or a node.

import { useMemo } from "preact/hooks";
import type { TaskOverview, Usage, UsageSample } from "../../../../docker/index.ts";
import type { Board } from "../../../board/board.ts";
import { liveState, taskHealth } from "../../../board/health.ts";
import { byName, hasEnded, isDesired, nodeNameOf, taskNameOf, taskTag } from "../../../board/select.ts";
import { capitalize } from "../../../words.ts";
import { ago, bytes, cpuPercent, rate } from "../format.ts";
import { linkTo } from "../route.ts";
import { useFetch } from "../server.ts";
import { Empty, Section, Status } from "./basics.tsx";
import { useCheck, useFilter, useLimit } from "./lists.tsx";

/** `owner`: the id of a service or a node. */
export function TaskTable({ board, owner }: { board: Board; owner: string }) {
  const { query, matches, input } = useFilter("Filter tasks");
  const [showsEnded, check] = useCheck("stopped", "Stopped tasks");
  const { value: usage } = useFetch<Usage["Tasks"]>(`owners/${owner}/usage`, board.usage);
  const tasks = useMemo(() => {
    const named = [...board.tasks.values()]
      .filter(
        (task) =>
          (task.ServiceID === owner || task.NodeID === owner) && (showsEnded || isDesired(task) || !hasEnded(task)),
      )
      .map((task) => ({ ID: task.ID, Name: `${taskNameOf(board, task)} ${taskTag(board, task)}`, task }));
    return byName(
      named.filter(({ Name, task }) => matches(Name, taskStateText(board, task), nodeNameOf(board, task.NodeID))),
    );
  }, [board.tasks, board.nodes, owner, query, showsEnded]);
  const [rows, more] = useLimit(tasks, 30);
  const controls = (
    <div class="actions">
      {check}
      {input}
    </div>
  );
  return (
    <Section title="Tasks" aside={controls}>
      {rows.length === 0 ? (
        <Empty>No tasks.</Empty>
      ) : (
        <table class="card tasks">
          <thead>
            <tr>
              <th>Task</th>
              <th class="broad">State</th>
              <th>Node</th>
              <th class="wide">Since</th>
              <th class="wide number">Revision</th>
              <UsageHeads />
            </tr>
          </thead>
          <tbody>
            {rows.map(({ task }) => (
              <TaskRow key={task.ID} board={board} task={task} usage={usage?.[task.ID]} />
            ))}
          </tbody>
        </table>
      )}
      {more}
    </Section>
  );
}

function TaskRow({ board, task, usage }: { board: Board; task: TaskOverview; usage: UsageSample | undefined }) {
  const tag = taskTag(board, task);
  return (
    <tr>
      <td>
        <a class="name long" href={linkTo("service", task.ServiceID)} title={task.ID}>
          {taskNameOf(board, task)}
        </a>{" "}
        {tag && <span class="tag">{tag}</span>}
      </td>
      <td>
        <Status health={taskHealth(board, task)}>{taskStateText(board, task)}</Status>
        {task.Error && <p class="muted long">{task.Error}</p>}
      </td>
      <td class="clip">
        {task.NodeID ? <a href={linkTo("node", task.NodeID)}>{nodeNameOf(board, task.NodeID)}</a> : "–"}
      </td>
      <td class="wide muted clip">{ago(task.Since, board.atMs)}</td>
      <td class="wide number">{task.Revision}</td>
      <UsageCells usage={usage} />
    </tr>
  );
}

function taskStateText({ nodes }: Board, task: TaskOverview): string {
  if (hasEnded(task)) return capitalize(task.State);
  if (nodes.get(task.NodeID)?.State === "down") return "Node is down";
  return isDesired(task) ? capitalize(liveState(task)) : "Stopping";
}

export function UsageHeads() {
  return ["CPU", "Memory", "Net in", "Net out"].map((title) => <th class="wide number">{title}</th>);
}

export function UsageCells({ usage }: { usage: UsageSample | undefined }) {
  const texts = usage
    ? [cpuPercent(usage.NanoCPUs), bytes(usage.MemoryBytes), rate(usage.RxBytesPerSecond), rate(usage.TxBytesPerSecond)]
    : ["–", "–", "–", "–"];
  return texts.map((text) => <td class="wide number">{text}</td>);
}
