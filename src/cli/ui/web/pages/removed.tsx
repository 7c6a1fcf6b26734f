// The past of a service, a site or a node that is gone.

import type { PastSiteHistory, PastUsage } from "../../../../docker/index.ts";
import { requestFigures, taskFigures } from "../figures.ts";
import { PageHead, Status } from "../parts/basics.tsx";
import { type PastType, useRemoved } from "../parts/removed-list.tsx";
import { Timeline } from "../parts/timeline.tsx";
import type { Session } from "../server.ts";
import { nodeGroups } from "./node.tsx";

/** `id` is a node's ID, or the name of a service. */
export function RemovedPage({ type, id, ...session }: Session & { type: PastType; id: string }) {
  const found = useRemoved(session.board, type).removed?.find(({ ID }) => ID === id);
  const common = { session, title: type === "site" ? "Traffic" : "Usage", path: `${type}s/${id}` };
  return (
    <>
      <PageHead
        title={found?.Name ?? id}
        status={found && <Status health="idle">Removed</Status>}
        about={`The history of this ${type}`}
      />
      {type === "node" && <Timeline {...common} groups={nodeGroups} />}
      {type === "service" && <Timeline {...common} groups={(past: PastUsage) => [{ figures: taskFigures(past) }]} />}
      {type === "site" && (
        <Timeline {...common} groups={(past: PastSiteHistory) => [{ figures: requestFigures(past) }]} isStacked />
      )}
    </>
  );
}
