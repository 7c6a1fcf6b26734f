// All services in a table.

import type { ServiceOverview } from "../../../../docker/index.ts";
import type { Board } from "../../../board/board.ts";
import { serviceHealth } from "../../../board/health.ts";
import { byName, countWaiting } from "../../../board/select.ts";
import { entrances } from "../../../commands/ports.ts";
import { familiarImage } from "../../../registry/image-names.ts";
import { replicas, serviceState } from "../format.ts";
import { Empty, PageHead, Status } from "../parts/basics.tsx";
import { useFilter, useLimit } from "../parts/lists.tsx";
import { RemovedList } from "../parts/removed-list.tsx";
import { UsageCells, UsageHeads } from "../parts/task-table.tsx";
import { linkTo } from "../route.ts";

export function ServicesPage({ board }: { board: Board }) {
  const { matches, input } = useFilter("Filter services");
  const found = [...board.services.values()].filter((service) =>
    matches(service.Name, service.Image, serviceState(service, serviceHealth(service))),
  );
  const [rows, more] = useLimit(byName(found), 100);
  const none = board.services.size === 0 ? <NoServices /> : <Empty>Nothing matches the filter.</Empty>;
  return (
    <>
      <PageHead title="Services">{input}</PageHead>
      {rows.length === 0 ? (
        none
      ) : (
        <table class="card">
          <thead>
            <tr>
              <th class="broad">Service</th>
              <th>State</th>
              <th class="wide">Ports</th>
              <th class="number">Tasks</th>
              <th class="wide number">Waiting</th>
              <UsageHeads />
            </tr>
          </thead>
          <tbody>
            {rows.map((service) => (
              <ServiceRow key={service.ID} board={board} service={service} />
            ))}
          </tbody>
        </table>
      )}
      {more}
      <RemovedList board={board} type="service" matches={matches} />
    </>
  );
}

function ServiceRow({ board, service }: { board: Board; service: ServiceOverview }) {
  const health = serviceHealth(service);
  return (
    <tr>
      <td class="clip">
        <a class="name" href={linkTo("service", service.ID)}>
          {service.Name}
        </a>
        <p class="muted clip">
          {familiarImage(service.Image)} · {service.Mode}
        </p>
      </td>
      <td>
        <Status health={health}>{serviceState(service, health)}</Status>
      </td>
      <td class="wide clip mono">{entrances(service).join(", ")}</td>
      <td class="number">{replicas(service)}</td>
      <td class="wide number">{countWaiting(service) || "–"}</td>
      <UsageCells usage={board.usage.Services[service.ID]} />
    </tr>
  );
}

export function NoServices() {
  return (
    <Empty>
      There are no services yet. Start one with <code>skep service create</code>.
    </Empty>
  );
}
