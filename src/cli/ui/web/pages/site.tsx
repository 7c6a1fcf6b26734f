// The sites of one service, and their past. The proxies count by service, so its routes share the charts.

import type { PastSiteHistory, ServiceOverview } from "../../../../docker/index.ts";
import { routesOf } from "../../../board/sites.ts";
import { requestFigures } from "../figures.ts";
import { Failure, PageHead } from "../parts/basics.tsx";
import { SiteTable } from "../parts/site-table.tsx";
import { Timeline } from "../parts/timeline.tsx";
import type { Session } from "../server.ts";
import { Releases, useReleases } from "./releases.tsx";

export function SitePage({ service, ...session }: Session & { service: ServiceOverview }) {
  const { board } = session;
  const { ID, Name, Stack, URLs = [] } = service;
  const { releasesOf, error } = useReleases(board, [Stack]);
  const groups = (history: PastSiteHistory) => [{ figures: requestFigures(history) }];
  return (
    <>
      <PageHead title={URLs[0]?.replace(/^\w+:\/\//, "") ?? Name} about={`All routes to ${Name}`} />
      <SiteTable routes={routesOf(board, ID)} nowMs={board.atMs} />
      <Timeline session={session} title="Traffic" path={`sites/${ID}`} site={ID} groups={groups} isStacked />
      <Releases of={releasesOf(Stack)} nowMs={board.atMs} />
      <Failure text={error} />
    </>
  );
}
