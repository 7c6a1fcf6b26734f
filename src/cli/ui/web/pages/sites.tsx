// The routes of all sites.

import type { Board } from "../../../board/board.ts";
import { noSitesText, routesOf, siteState } from "../../../board/sites.ts";
import { Empty, PageHead } from "../parts/basics.tsx";
import { useFilter } from "../parts/lists.tsx";
import { RemovedList } from "../parts/removed-list.tsx";
import { SiteTable } from "../parts/site-table.tsx";

export function SitesPage({ board }: { board: Board }) {
  const { matches, input } = useFilter("Filter sites");
  const found = routesOf(board).filter((route) => matches(route.URL, route.ServiceName, siteState(route)));
  return (
    <>
      <PageHead title="Sites" about="Each route, with the requests to its service in the last 20 seconds">
        {input}
      </PageHead>
      {found.length === 0 && <Empty>{board.sites?.length ? "Nothing matches the filter." : noSitesText(board)}</Empty>}
      <SiteTable routes={found} nowMs={board.atMs} />
      <RemovedList board={board} type="site" matches={matches} />
    </>
  );
}
