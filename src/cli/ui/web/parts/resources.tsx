// Shows the used, reserved and free parts of CPU and memory.

import type { Capacity } from "../../../../docker/index.js";
import { bytes, cores } from "../format.js";

interface Amounts {
  capacity: Capacity;
  reserved: Capacity;
  used: Capacity | undefined;
}

const resources = [
  { key: "NanoCPUs", name: "CPU", show: cores },
  { key: "MemoryBytes", name: "Memory", show: bytes },
] as const;

export function ResourceTiles(amounts: Amounts) {
  const { capacity, reserved, used } = amounts;
  return resources.map(({ key, name, show }) => (
    <div class="card tile">
      <h3>{name}</h3>
      <p>
        <strong>{used ? show(used[key]) : "–"}</strong> <span class="muted">used of {show(capacity[key])}</span>
      </p>
      <Meter {...amounts} of={key} />
      <p class="muted spread">
        <span>{show(reserved[key])} reserved</span>
        <span>{show(free(amounts, key))} free</span>
      </p>
    </div>
  ));
}

export function ResourceRows(amounts: Amounts) {
  const { reserved, used } = amounts;
  return resources.map(({ key, name, show }) => (
    <div class="resource muted" title={`${show(reserved[key])} reserved${used ? `, ${show(used[key])} used` : ""}`}>
      <span>{name}</span>
      <Meter {...amounts} of={key} />
      <span>{show(free(amounts, key))} free</span>
    </div>
  ));
}

/** The part that tasks neither reserve nor use. */
function free({ capacity, reserved, used }: Amounts, key: keyof Capacity): number {
  return Math.max(0, capacity[key] - Math.max(reserved[key], used?.[key] ?? 0));
}

function Meter({ capacity, reserved, used, of }: Amounts & { of: keyof Capacity }) {
  return (
    <div class="meter">
      <Share kind="reserved" part={reserved[of]} whole={capacity[of]} />
      <Share kind="used" part={used?.[of] ?? 0} whole={capacity[of]} />
    </div>
  );
}

/** One bar of a meter. */
export function Share({ kind, part, whole }: { kind: string; part: number; whole: number }) {
  return <i class={kind} style={{ width: `${Math.min(100, Math.ceil((100 * part) / (whole || 1)))}%` }} />;
}
