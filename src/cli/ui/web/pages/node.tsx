// One node: its state, its resources and its tasks.

import type { NodeOverview, PastNodeUsage } from "../../../../docker/index.ts";
import { nodeHealth } from "../../../board/health.ts";
import { fullestDiskOf, hostUseOf } from "../../../board/node-use.ts";
import { problemsOf } from "../../../board/problems.ts";
import { isAdmin } from "../../rights.ts";
import { hostFigures, taskFigures } from "../figures.ts";
import { nodeRole, nodeState } from "../format.ts";
import { Facts, PageHead, Status } from "../parts/basics.tsx";
import { ChangeButton } from "../parts/change.tsx";
import { ProblemCard } from "../parts/problem.tsx";
import { DiskTile, ResourceTiles } from "../parts/resources.tsx";
import { TaskTable } from "../parts/task-table.tsx";
import { Timeline } from "../parts/timeline.tsx";
import type { Session } from "../server.ts";

export function NodePage({ node, ...session }: Session & { node: NodeOverview }) {
  const { board, allowsChanges, identity } = session;
  const health = nodeHealth(node);
  const disk = fullestDiskOf(board.usage, node);
  const about = [nodeRole(node), node.Addr, `engine ${node.EngineVersion || "unknown"}`, node.ID];
  return (
    <>
      <PageHead
        title={node.Name}
        status={<Status health={health}>{nodeState(node, health)}</Status>}
        about={about.join(" · ")}
      >
        {allowsChanges && isAdmin(identity) && (
          <ChangeButton kind={node.Availability === "active" ? "drain" : "activate"} of={node} />
        )}
      </PageHead>
      {problemsOf(board, "node", node.ID).map((problem) => (
        <ProblemCard problem={problem} />
      ))}
      <div class="tiles">
        <ResourceTiles
          capacity={node.Capacity}
          reserved={node.Reserved}
          used={board.usage.Nodes[node.ID]}
          hostUse={hostUseOf(board.usage, node)}
        />
        {disk && <DiskTile disk={disk} />}
      </div>
      <Timeline session={session} title="Usage" path={`nodes/${node.ID}`} groups={nodeGroups} />
      <TaskTable board={board} owner={node.ID} />
      <Facts title="Labels" facts={Object.entries(node.Labels)} />
    </>
  );
}

export function nodeGroups(history: PastNodeUsage) {
  return [
    { title: "The whole host", figures: hostFigures(history) },
    { title: "Its tasks only · 100% CPU is one core", figures: taskFigures(history) },
  ].filter(({ figures }) => figures.length > 0);
}
