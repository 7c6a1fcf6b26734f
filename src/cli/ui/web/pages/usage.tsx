// The totals of each stack in a calendar month, or those of one stack's days.

import type { MonthlyUsage, UsageTotals } from "../../../../docker/index.ts";
import { bytes } from "../format.ts";
import { Empty, Failure, Notices, PageHead } from "../parts/basics.tsx";
import { useLimit } from "../parts/lists.tsx";
import { setParams, useRoute } from "../route.ts";
import { useFetch } from "../server.ts";

export function UsagePage() {
  const { params } = useRoute();
  const stack = params.get("stack") ?? "";
  const query = new URLSearchParams({ month: params.get("month") ?? "this", ...(stack && { stack }) });
  const { value, error } = useFetch<MonthlyUsage>(`months?${query.toString()}`, undefined);
  const all = (value?.Stacks ?? []).flatMap((each) => [each, ...(each.Days ?? [])]);
  const [rows, more] = useLimit(all, 100);
  const linkOf = (name: string) =>
    `#/usage?${new URLSearchParams({ month: value?.Month ?? "", stack: name }).toString()}`;
  return (
    <>
      <PageHead
        title={stack ? `Usage of ${stack}` : "Usage"}
        about="Totals for a calendar month in UTC. Space is the most that was measured."
      >
        <select
          aria-label="Month"
          value={value?.Month}
          onChange={({ currentTarget }) => setParams({ month: currentTarget.value }, "step")}
        >
          {value?.Months.map((month) => (
            <option key={month}>{month}</option>
          ))}
        </select>
      </PageHead>
      <Failure text={error} />
      <Notices texts={value?.Incomplete ?? []} />
      {value && rows.length === 0 && <Empty>No usage in {value.Month}.</Empty>}
      {rows.length > 0 && (
        <table class="card">
          <thead>
            <tr>
              <th>{stack ? "Period" : "Stack"}</th>
              <th class="number">CPU hours</th>
              <th class="number">Mem GiB-h</th>
              <th class="wide number">Network in</th>
              <th class="wide number">Network out</th>
              <th class="number">Requests</th>
              <th class="wide number">5xx</th>
              <th class="wide number">Volumes</th>
              <th class="wide number">Backups</th>
            </tr>
          </thead>
          <tbody>
            {rows.map((row) => (
              <tr>
                <td class="clip">
                  {"Stack" in row && !stack ? <a href={linkOf(String(row.Stack))}>{String(row.Stack)}</a> : row.Period}
                </td>
                <Figures of={row} />
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {more}
    </>
  );
}

function Figures({ of }: { of: UsageTotals }) {
  return (
    <>
      <td class="number">{(of.CPUSeconds / 3_600).toFixed(2)}</td>
      <td class="number">{(of.MemoryByteHours / 2 ** 30).toFixed(2)}</td>
      <td class="wide number">{bytes(of.RxBytes)}</td>
      <td class="wide number">{bytes(of.TxBytes)}</td>
      <td class="number">{of.Requests.toLocaleString()}</td>
      <td class="wide number">{of.Errors.toLocaleString()}</td>
      <td class="wide number">{bytes(of.VolumeBytes)}</td>
      <td class="wide number">{bytes(of.BackupBytes)}</td>
    </>
  );
}
