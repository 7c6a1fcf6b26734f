// A table of nodes and filters: one line per node and one column per filter. It shows which filter refuses which node.
import type { ExplainedNode, ExplainedWait, NodeCheck } from "../../docker/index.ts";
import type { Paint } from "../colour.ts";

const gap = 3;

export function nodeTable(
  { Nodes = [], NodesLeftOut = 0, Refused = [] }: ExplainedWait,
  paint: Paint,
): readonly string[] {
  const filters = [...new Set(Nodes.flatMap(({ Checks }) => Checks.map(({ Filter }) => Filter)))];
  const columns = filters
    .map((filter) => Nodes.map((node) => filterCell(node, filter)))
    .filter((column) => column.some(({ text }) => text !== ""));
  const rows = Nodes.map(({ Hostname }, at) => [
    { text: Hostname, passes: undefined },
    ...columns.map((column) => column[at] ?? none),
  ]);
  const widths = [
    Nodes.map(({ Hostname }) => Hostname),
    ...columns.map((column) => column.map(({ text }) => text)),
  ].map((texts) => Math.max(...texts.map(({ length }) => length)));
  return [
    ...rows.map((row) => `  ${line(row, widths, paint)}`),
    ...(NodesLeftOut === 0 ? [] : [`  … and ${NodesLeftOut} more nodes`]),
    ...(Nodes.length >= summaryRowsMin ? [`  refused: ${Refused.map(countText).join(", ")}`] : []),
  ];
}

function countText({ Filter, Nodes }: { readonly Filter: string; readonly Nodes: number }): string {
  return `${Filter} on ${Nodes}`;
}

/** A table with more lines than this also has counts per column. */
const summaryRowsMin = 5;

interface Cell {
  readonly text: string;
  readonly passes: boolean | undefined;
}

const none: Cell = { text: "", passes: undefined };

/** The filter `node` checks that the node is ready, and is shown only if it fails. */
function filterCell({ Checks }: ExplainedNode, filter: string): Cell {
  const check: NodeCheck | undefined = Checks.find(({ Filter }) => Filter === filter);
  if (check === undefined) return none;
  if (filter === "node" && check.Passes) return none;
  return { text: check.Passes ? `${filter} ok` : `${filter}: ${check.Says}`, passes: check.Passes };
}

function line(cells: readonly Cell[], widths: readonly number[], paint: Paint): string {
  return cells
    .map(({ text, passes }, at) => {
      const padding = at === cells.length - 1 ? "" : " ".repeat((widths[at] ?? 0) - text.length + gap);
      if (passes === undefined) return text + padding;
      return (passes ? paint.good(text) : paint.bad(text)) + padding;
    })
    .join("")
    .trimEnd();
}
