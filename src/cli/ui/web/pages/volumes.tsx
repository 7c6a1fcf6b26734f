// The volumes of all nodes. The homes are live. The nodes are asked for copies and sizes when a home changes, or on
// request, because measuring reads every file's entry.

import { useState } from "preact/hooks";
import { firstMessages } from "../../../../base/index.ts";
import type { SwarmVolumeCopy, SwarmVolumeList, VolumeOverview } from "../../../../docker/index.ts";
import type { Board, Health } from "../../../board/board.ts";
import { problemsOf } from "../../../board/problems.ts";
import { backupText, standbyText, volumeHealth, volumeState } from "../../../board/volumes.ts";
import { capitalize, compareNatural, parseTimeMs } from "../../../words.ts";
import { ago, bytes, errorText } from "../format.ts";
import { Empty, PageHead, Sentence, Status } from "../parts/basics.tsx";
import { useFilter, useLimit } from "../parts/lists.tsx";
import { ProblemCard } from "../parts/problem.tsx";
import { linkTo } from "../route.ts";
import { useFetch, usePolled } from "../server.ts";

interface Line {
  readonly name: string;
  readonly node: SwarmVolumeCopy["Node"] | undefined;
  readonly state: string;
  readonly health: Health;
  readonly services: readonly string[];
  readonly usage: SwarmVolumeCopy["Usage"];
  readonly pool?: SwarmVolumeCopy["Pool"];
  readonly isHome?: boolean;
  readonly standby?: string | undefined;
  readonly backup?: string;
}

export function VolumesPage({ board }: { board: Board }) {
  const { matches, input } = useFilter("Filter volumes");
  const [asked, setAsked] = useState(0);
  const homes = [...board.volumes.values()];
  const { value, error } = useFetch<SwarmVolumeList>(
    "volumes",
    [asked, ...homes.map(({ Home }) => `${Home?.ID} ${Home?.State}`)].join(),
  );
  // A standby's age changes all the time, so it is polled, without the sizes.
  const polled = usePolled<SwarmVolumeList>(
    value?.Volumes.some(({ Standby }) => Standby) ? "standbys" : undefined,
    board,
  );
  const standbys = new Map((polled.value ?? value)?.Volumes.map((volume) => [volume.Name, standbyText(volume)]));
  const all = volumeRows(homes, value, board.atMs).map((line) =>
    line.isHome ? { ...line, standby: standbys.get(line.name) } : line,
  );
  const found = all.filter(({ name, node, state, services }) =>
    matches(name, node?.Hostname ?? "", state, ...services),
  );
  const [lines, more] = useLimit(found, 100);
  const [troubled, moreTroubled] = useLimit(problemsOf(board, "volume"), 3);
  const none = value === undefined ? "Waiting for the nodes …" : "No node has a named volume.";
  return (
    <>
      <PageHead title="Volumes" about="Each copy of a volume, with its node">
        {input}
        <button type="button" onClick={() => setAsked(asked + 1)}>
          Refresh sizes
        </button>
      </PageHead>
      {troubled.length > 0 && (
        <section aria-label="Problems">
          <div class="problems">
            {troubled.map((problem) => (
              <ProblemCard problem={problem} />
            ))}
          </div>
          {moreTroubled}
        </section>
      )}
      {[...(error === undefined ? [] : [error]), ...firstMessages(value?.Warnings ?? [], 3, "warnings")].map((text) => (
        <p class="note warning">
          <Sentence text={errorText(text)} />
        </p>
      ))}
      {lines.length === 0 ? (
        <Empty>{all.length === 0 ? none : "Nothing matches the filter."}</Empty>
      ) : (
        <Copies lines={lines} nowMs={board.atMs} />
      )}
      {more}
    </>
  );
}

function RestorePoints({ pool, nowMs }: { pool: NonNullable<Line["pool"]>; nowMs: number }) {
  const { Points, PointsSize, Newest, KeptUntil, Used, Size } = pool;
  const taken = PointsSize === undefined ? "" : ` (${bytes(PointsSize)})`;
  return (
    <>
      {Newest ? `${Points}${taken}, the last ${ago(parseTimeMs(Newest), nowMs)}` : "None yet"}
      <p class="muted">
        {KeptUntil
          ? `Moved out; ${bytes(Size)} kept until ${KeptUntil.slice(0, 10)}`
          : `Pool: ${bytes(Used)} of ${bytes(Size)} used`}
      </p>
    </>
  );
}

function Copies({ lines, nowMs }: { lines: readonly Line[]; nowMs: number }) {
  const hasBackups = lines.some(({ backup }) => backup);
  const hasStandbys = lines.some(({ standby }) => standby);
  const hasPools = lines.some(({ pool }) => pool);
  return (
    <table class="card">
      <thead>
        <tr>
          <th class="broad">Volume</th>
          <th>Node</th>
          <th>State</th>
          <th class="wide number">Size</th>
          <th class="wide">Last write</th>
          {hasPools && <th class="wide">Restore points</th>}
          {hasStandbys && <th class="wide">Standby</th>}
          {hasBackups && <th class="wide">Last backup</th>}
        </tr>
      </thead>
      <tbody>
        {lines.map(({ name, node, state, health, services, usage, pool, standby, backup }) => (
          <tr key={`${name} ${node?.ID}`}>
            <td class="clip">
              <b>{name}</b>
              <p class="muted clip">{services.length === 0 ? "no service" : services.join(", ")}</p>
            </td>
            <td class="clip">{node ? <a href={linkTo("node", node.ID)}>{node.Hostname}</a> : "–"}</td>
            <td>
              <Status health={health}>{capitalize(state)}</Status>
            </td>
            <td class="wide number">{usage ? `${usage.Partial ? "> " : ""}${bytes(usage.Size)}` : "–"}</td>
            <td class="wide">{usage?.LastWrite ? ago(parseTimeMs(usage.LastWrite), nowMs) : "–"}</td>
            {hasPools && <td class="wide">{pool ? <RestorePoints pool={pool} nowMs={nowMs} /> : "–"}</td>}
            {hasStandbys && <td class="wide">{standby || "–"}</td>}
            {hasBackups && <td class="wide">{backup || "–"}</td>}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Makes a row for each copy. A home comes before the other copies of its volume. */
function volumeRows(
  homes: readonly VolumeOverview[],
  list: SwarmVolumeList | undefined,
  nowMs: number,
): readonly Line[] {
  const copies = list?.Volumes.flatMap(({ Services, Copies }) => Copies.map((copy) => ({ Services, copy }))) ?? [];
  const others = new Map(copies.map((each) => [`${each.copy.Name} ${each.copy.Node.ID}`, each]));
  const lines = homes.map((volume): Line => {
    const key = `${volume.Name} ${volume.Home?.ID}`;
    const { Usage: usage, Pool: pool } = others.get(key)?.copy ?? {};
    others.delete(key);
    const { Name: name, Home: node, Services: services } = volume;
    return {
      name,
      node,
      state: volumeState(volume),
      health: volumeHealth(volume),
      services,
      usage,
      pool,
      isHome: true,
      backup: backupText(volume, nowMs),
    };
  });
  for (const { Services, copy } of others.values()) {
    if (copy.Presence === "missing" || copy.Role === "staging" || copy.Role === "home") continue;
    const services = copy.Role === "local" || copy.Role === "remote" ? Services : [];
    lines.push({
      name: copy.Name,
      node: copy.Node,
      state: copy.Role,
      health: services.length > 0 ? "ok" : "idle",
      services,
      usage: copy.Usage,
    });
  }
  return lines.sort((a, b) => compareNatural(a.name, b.name));
}
