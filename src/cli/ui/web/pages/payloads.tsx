// Secrets and configs: all of one kind in a table, and the versions of a single secret or config.

import type { PayloadKind, PayloadVersion } from "../../../../docker/index.ts";
import type { Board } from "../../../board/board.ts";
import { capitalize, compareNatural } from "../../../words.ts";
import type { PayloadDetails, PayloadRow } from "../../messages.ts";
import { Age, Empty, Facts, Failure, PageHead, Section, Sentence } from "../parts/basics.tsx";
import { useFilter, useLimit } from "../parts/lists.tsx";
import { ServiceLinks } from "../parts/service-links.tsx";
import { linkTo } from "../route.ts";
import { usePolled } from "../server.ts";

export function PayloadsPage({ board, kind }: { board: Board; kind: PayloadKind }) {
  const { matches, input } = useFilter(`Filter ${kind}s`);
  const { value, error } = usePolled<readonly PayloadRow[]>(`${kind}s`, board);
  const found = (value ?? [])
    .map((row) => ({ ...row, services: row.serviceIds.flatMap((id) => board.services.get(id) ?? []) }))
    .filter(({ name, stack, services }) => matches(name, stack, ...services.map(({ Name }) => Name)))
    .sort((a, b) => compareNatural(a.name, b.name));
  const [rows, more] = useLimit(found, 100);
  const none = `There are no ${kind}s yet. Create one with 'skep ${kind} create'.`;
  return (
    <>
      <PageHead title={`${capitalize(kind)}s`} about={`Each ${kind}, with the services that use it`}>
        {input}
      </PageHead>
      <Failure text={error} />
      {value && rows.length === 0 && (
        <Empty>
          <Sentence text={value.length === 0 ? none : "Nothing matches the filter."} />
        </Empty>
      )}
      {rows.length > 0 && (
        <table class="card">
          <thead>
            <tr>
              <th>{capitalize(kind)}</th>
              <th class="wide">Stack</th>
              <th>Used by</th>
              <th class="wide">Changed</th>
            </tr>
          </thead>
          <tbody>
            {rows.map(({ name, stack, updatedAt, services }) => (
              <tr key={name}>
                <td>
                  <a class="name long" href={linkTo(kind, name)}>
                    {name}
                  </a>
                </td>
                <td class="wide clip">{stack || "–"}</td>
                <td>
                  <ServiceLinks services={services} />
                </td>
                <td class="wide">
                  <Age of={updatedAt} nowMs={board.atMs} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {more}
    </>
  );
}

export function PayloadPage({ board, kind, name }: { board: Board; kind: PayloadKind; name: string }) {
  const { value, error } = usePolled<PayloadDetails>(`${kind}s/${name}/details`, board);
  return (
    <>
      <PageHead title={name} about={capitalize(kind)} />
      <Failure text={error} />
      {value && (
        <>
          <Section title="Content">
            {value.text !== undefined && <pre class="card mono content">{value.text}</pre>}
            {value.note && (
              <p class="note idle">
                <Sentence text={value.note} />
              </p>
            )}
          </Section>
          <Versions board={board} versions={value.versions} />
          <Facts title="Labels" facts={Object.entries(value.labels)} />
        </>
      )}
    </>
  );
}

/** Lists a payload's versions. The current version comes first. */
function Versions({ board, versions }: { board: Board; versions: readonly PayloadVersion[] }) {
  const services = [...board.services.values()];
  return (
    <Section title="Versions">
      <table class="card">
        <thead>
          <tr>
            <th>Version</th>
            <th class="wide">ID</th>
            <th>Used by</th>
            <th class="wide">Created</th>
          </tr>
        </thead>
        <tbody>
          {versions.map((version, at) => (
            <tr key={version.ID}>
              <td>
                <b>{version.Number}</b> {at === 0 && <span class="tag">Current</span>}
              </td>
              <td class="wide clip mono">{version.ID}</td>
              <td>
                <ServiceLinks services={services.filter(({ Name }) => version.Services.includes(Name))} />
              </td>
              <td class="wide">
                <Age of={version.CreatedAt} nowMs={board.atMs} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Section>
  );
}
