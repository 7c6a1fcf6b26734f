// Each stack as a wiring diagram. A network is a vertical line, and a dot connects a service to it.

import { plural } from "../../../../base/index.ts";
import type { NetworkOverview, ServiceOverview, StackReleases } from "../../../../docker/index.ts";
import type { Board } from "../../../board/board.ts";
import { serviceHealth } from "../../../board/health.ts";
import { byName, groupByStack, isStopped, type Stack } from "../../../board/select.ts";
import { entrances } from "../../../commands/ports.ts";
import { stateText } from "../../../releases/words.ts";
import { capitalize } from "../../../words.ts";
import { replicas } from "../format.ts";
import { Empty, Failure, Mark, PageHead, Section } from "../parts/basics.tsx";
import { useFilter, useLimit } from "../parts/lists.tsx";
import { linkTo } from "../route.ts";
import { Releases, useReleases } from "./releases.tsx";
import { NoServices } from "./services.tsx";

export function StacksPage({ board }: { board: Board }) {
  const { matches, input } = useFilter("Filter stacks");
  const found = groupByStack(board).filter(({ name, services, networks }) =>
    matches(name, ...[...services, ...networks].map(({ Name }) => Name)),
  );
  const [stacks, more] = useLimit(found, 20);
  const { releasesOf, error } = useReleases(
    board,
    stacks.map(({ name }) => name),
  );
  const colours = new Map(byName(board.networks.values()).map(({ ID }, at) => [ID, `line-${at % 4}`]));
  return (
    <>
      <PageHead title="Stacks" about="Services and the overlay networks that connect them">
        {input}
      </PageHead>
      {found.length === 0 && (board.services.size === 0 ? <NoServices /> : <Empty>Nothing matches the filter.</Empty>)}
      <Failure text={error} />
      <div class="stacks">
        {stacks.map((stack) => (
          <Diagram key={stack.name} board={board} stack={stack} colours={colours} releases={releasesOf(stack.name)} />
        ))}
      </div>
      {more}
    </>
  );
}

/** The class of each network by its id. A network has the same colour in all stacks. */
type Colours = ReadonlyMap<string, string>;

function Diagram(props: { board: Board; stack: Stack; colours: Colours; releases: StackReleases | undefined }) {
  const { board, stack, colours, releases } = props;
  const { name, services, networks } = stack;
  const [rows, more] = useLimit(services, 30);
  const lastRows = networks.map(({ ID }) => services.findLastIndex(({ NetworkIDs }) => NetworkIDs.includes(ID)));
  const state = stateText(services[0]?.StackState ?? {}, board.atMs);
  const counts = `${plural(services.length, "service")}, ${plural(networks.length, "network")}`;
  return (
    <Section
      title={name || "Not in a stack"}
      aside={
        <span class="muted">
          {services.every(isStopped) && <b class="tag">Stopped</b>} {state && <b class="tag">{capitalize(state)}</b>}{" "}
          {counts}
        </span>
      }
    >
      <div class="card diagram">
        <table>
          <thead>
            <tr>
              <td />
              {networks.map(({ ID, Name, Stack, Subnet }) => (
                <th key={ID} scope="col" class={colours.get(ID)} title={Name}>
                  <div class="network">
                    <p class="clip">{name && Stack === name ? Name.replace(`${name}_`, "") : Name}</p>
                    <p class="muted wide">{Subnet}</p>
                  </div>
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map((service, row) => (
              <tr key={service.ID}>
                <th scope="row">
                  <ServiceBox service={service} />
                </th>
                <NetworkLines
                  colours={colours}
                  service={service}
                  networks={networks}
                  rowsLeft={lastRows.map((last) => last - row)}
                />
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {more}
      <Releases of={releases} nowMs={board.atMs} />
    </Section>
  );
}

function ServiceBox({ service }: { service: ServiceOverview }) {
  return (
    <a class="box" href={linkTo("service", service.ID)}>
      <span class="row">
        <Mark health={serviceHealth(service)} />
        <b class="clip grow">{service.Name}</b>
        <span class="muted wide">{replicas(service)}</span>
      </span>
      <p class="muted mono clip">{entrances(service).join(", ")}</p>
    </a>
  );
}

/** `rowsLeft`: for each network, the number of rows down to its last service. */
function NetworkLines(props: {
  service: ServiceOverview;
  networks: readonly NetworkOverview[];
  colours: Colours;
  rowsLeft: readonly number[];
}) {
  const joined = props.networks.map(({ ID }) => props.service.NetworkIDs.includes(ID));
  const reach = (left = -1): string => (left > 0 ? "100%" : left === 0 ? "50%" : "0");
  return props.networks.map(({ ID }, at) => (
    <td
      class={`crossing ${props.colours.get(ID)}`}
      style={{ "--down": reach(props.rowsLeft[at]), "--across": reach(joined.lastIndexOf(true) - at) }}
    >
      {joined[at] && <i role="img" aria-label="connected" />}
    </td>
  ));
}
