// The sites of one service, and their last hour. The proxies count by service, so its routes share the plots.

import type { ServiceOverview, SiteHistory } from "../../../../docker/index.js";
import type { Board } from "../../../board/board.js";
import { changeName, perSecond, responseTime, routesOf } from "../../../board/sites.js";
import { Empty, Failure, PageHead, Section } from "../parts/basics.js";
import { Chart, type Measure } from "../parts/chart.js";
import { SiteTable } from "../parts/site-table.js";
import { usePolled } from "../server.js";
import { Releases } from "./releases.js";

const steps = [0.1, 1, 10, 100, 1e3, 1e4, 1e5, 1e6].flatMap((step) => [step, 2 * step, 5 * step]);
const measures: readonly Measure<"RequestsPerSecond" | "ErrorsPerSecond" | "ResponseMs">[] = [
  { title: "Requests", show: perSecond, steps, lines: [["RequestsPerSecond", ""]] },
  { title: "5xx or no response", show: perSecond, steps, colour: "errors", lines: [["ErrorsPerSecond", ""]] },
  { title: "Mean response time", show: responseTime, steps, colour: "line-1", lines: [["ResponseMs", ""]] },
];

export function SitePage({ board, service }: { board: Board; service: ServiceOverview }) {
  const { ID, Name, Stack, URLs = [] } = service;
  const { value: history, error } = usePolled<SiteHistory>(`services/${ID}/requests`, board);
  return (
    <>
      <PageHead title={URLs[0]?.replace(/^\w+:\/\//, "") ?? Name} about={`All routes to ${Name}`} />
      <SiteTable routes={routesOf(board, ID)} nowMs={board.atMs} />
      <Section title="Last hour" aside={<span class="muted">Dashed lines mark releases</span>}>
        <Failure text={error} />
        {history && <Charts history={history} />}
      </Section>
      {Stack && <Releases board={board} stack={Stack} />}
    </>
  );
}

function Charts({ history }: { history: SiteHistory }) {
  if (history.Times.length === 0)
    return <Empty>No request metrics yet. The current leader needs about 30 seconds to collect them.</Empty>;
  return (
    <section class="requests">
      {measures.map((measure, at) => (
        <Chart
          measure={measure}
          history={history}
          marks={history.Changes.map((change) => ({ seconds: change.Time, label: at === 0 ? changeName(change) : "" }))}
        />
      ))}
    </section>
  );
}
