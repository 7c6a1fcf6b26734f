// The sites of one service, and their past. The proxies count by service, so its routes share the charts.

import type { ServiceOverview } from "../../../../docker/index.js";
import { routesOf } from "../../../board/sites.js";
import type { RequestHistory } from "../../messages.js";
import { requestFigures } from "../figures.js";
import { PageHead } from "../parts/basics.js";
import { SiteTable } from "../parts/site-table.js";
import { Timeline } from "../parts/timeline.js";
import type { Session } from "../server.js";
import { Releases } from "./releases.js";

export function SitePage({ service, ...session }: Session & { service: ServiceOverview }) {
  const { board } = session;
  const { ID, Name, Stack, URLs = [] } = service;
  const groups = (history: RequestHistory) => [{ figures: requestFigures(history) }];
  return (
    <>
      <PageHead title={URLs[0]?.replace(/^\w+:\/\//, "") ?? Name} about={`All routes to ${Name}`} />
      <SiteTable routes={routesOf(board, ID)} nowMs={board.atMs} />
      <Timeline session={session} title="Traffic" path={`sites/${ID}`} site={ID} groups={groups} isStacked />
      {Stack && <Releases board={board} stack={Stack} />}
    </>
  );
}
