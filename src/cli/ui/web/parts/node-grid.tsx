// All nodes with their tasks.

import { useEffect, useMemo, useState } from "preact/hooks";
import type { NodeOverview, TaskOverview } from "../../../../docker/index.ts";
import type { Board } from "../../../board/board.ts";
import { nodeHealth } from "../../../board/health.ts";
import { fullestDiskOf, hostUseOf } from "../../../board/node-use.ts";
import { byName, hasEnded } from "../../../board/select.ts";
import { nodeRole, nodeState } from "../format.ts";
import { linkTo } from "../route.ts";
import { Empty, Section, Status } from "./basics.tsx";
import { CellLegend, Honeycomb } from "./honeycomb.tsx";
import { useFilter, useLimit } from "./lists.tsx";
import { useNearScreen } from "./near-screen.ts";
import { RemovedList } from "./removed-list.tsx";
import { DiskRow, ResourceRows } from "./resources.tsx";

/** These cards are drawn at once. The others follow a frame later, and get their tasks near the screen. */
const firstCards = 12;

export function NodeGrid({ board }: { board: Board }) {
  const { query, matches, input } = useFilter("Filter by node or service");
  const byNode = useMemo(() => {
    const named = [...board.nodes.values(), ...board.services.values()].filter(({ Name }) => matches(Name));
    const ids = new Set(named.map(({ ID }) => ID));
    const isShown = (task: TaskOverview) =>
      !hasEnded(task) && (query === "" || ids.has(task.NodeID) || ids.has(task.ServiceID));
    return Map.groupBy([...board.tasks.values()].filter(isShown), ({ NodeID }) => NodeID);
  }, [board.tasks, query]);
  const sorted = useMemo(() => byName(board.nodes.values()), [board.nodes]);
  const [nodes, more] = useLimit(
    sorted.filter(({ ID, Name }) => byNode.has(ID) || matches(Name)),
    200,
  );
  const [isPainted, setPainted] = useState(false);
  useEffect(() => setPainted(true), []);
  const unplaced = byNode.get("");
  return (
    <Section title="Nodes" aside={input}>
      <div class="nodes">
        {(isPainted ? nodes : nodes.slice(0, firstCards)).map((node, at) => (
          <NodeCard
            key={node.ID}
            board={board}
            node={node}
            tasks={byNode.get(node.ID) ?? []}
            isFirst={at < firstCards}
          />
        ))}
        {unplaced && (
          <article class="card node unplaced">
            <b>Unscheduled</b>
            <Honeycomb board={board} tasks={unplaced} />
          </article>
        )}
      </div>
      {nodes.length === 0 && !unplaced && <Empty>Nothing matches the filter.</Empty>}
      {more}
      <Legend />
      <RemovedList board={board} type="node" matches={matches} />
    </Section>
  );
}

function NodeCard(props: { board: Board; node: NodeOverview; tasks: readonly TaskOverview[]; isFirst: boolean }) {
  const { board, node, tasks, isFirst } = props;
  const [element, isNear] = useNearScreen();
  const health = nodeHealth(node);
  const isDrawn = isFirst || isNear;
  const used = board.usage.Nodes[node.ID];
  const hostUse = hostUseOf(board.usage, node);
  const disk = fullestDiskOf(board.usage, node);
  const draw = () => (
    <article ref={element} class={`card node ${health}${isFirst ? "" : " lazy"}`}>
      <div class="row">
        <a class="clip name" href={linkTo("node", node.ID)}>
          {node.Name}
        </a>
        {node.Role === "manager" && <span class="tag">{nodeRole(node)}</span>}
        <Status health={health}>{nodeState(node, health)}</Status>
      </div>
      {isDrawn && (
        <>
          <Honeycomb board={board} tasks={tasks} />
          {node.State !== "down" && (
            <ResourceRows capacity={node.Capacity} reserved={node.Reserved} used={used} hostUse={hostUse} />
          )}
          {disk && <DiskRow disk={disk} />}
        </>
      )}
    </article>
  );
  // Preact skips a card whose inputs are the same. A card far from the screen does not depend on its tasks.
  const serviceName = ({ ServiceID }: TaskOverview) => board.services.get(ServiceID)?.Name;
  return useMemo(
    draw,
    isDrawn ? [node, health, isFirst, board.usage, ...tasks, ...tasks.map(serviceName)] : [node, health],
  );
}

function Legend() {
  return (
    <p class="legend muted">
      <CellLegend />
      {["used", "reserved"].map((kind) => (
        <span>
          <i class={`swatch ${kind}`} />
          {kind}
        </span>
      ))}
    </p>
  );
}
