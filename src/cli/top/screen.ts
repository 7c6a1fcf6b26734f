// Lays out the whole screen. Tables come before texts of changing length, so their rows stay in place.

import { plural } from "../../base/index.ts";
import { countTasks } from "../../docker/index.ts";
import type { Board } from "../board/board.ts";
import type { Problem } from "../board/health.ts";
import { concerns } from "../board/journal-events.ts";
import { fullestDiskOf, percentText } from "../board/node-use.ts";
import { changingText, listProblems } from "../board/problems.ts";
import { plain } from "../colour.ts";
import { entrances } from "../commands/ports.ts";
import { explanationText } from "../explain/explain-text.ts";
import { documentLines, eventLine, problemLines } from "./documents.ts";
import { bytesText, requestLines, usageLines } from "./figures.ts";
import { hintLine } from "./help.ts";
import { mark } from "./paint.ts";
import { siteSummary } from "./sites.ts";
import { currentCursor, type Page, type State } from "./state.ts";
import { type Table, tableHeight, tableLines } from "./table.ts";
import { imageLine, pageTables } from "./tables.ts";
import { type Line, type Size, type Span, span, wrap } from "./text.ts";

/** The part of a page that its tables may fill. */
const tableShare = 0.6;
/** On a shorter page, the tasks need the room of the sparklines. */
const chartsFromRows = 18;

/** Renders the page. Exactly `size.rows` lines. */
export function renderScreen(board: Board, state: State, size: Size): readonly Line[] {
  const lines = pageLines(board, state.page, size);
  return [...Array.from({ length: size.rows - 1 }, (_, at) => lines[at] ?? []), lastLine(board, state, size.columns)];
}

/** The rows between the two lines at the top and the last line. */
export function bodyRows({ rows }: Size): number {
  return Math.max(1, rows - 3);
}

/** The screen without its last line, and without empty lines at the end. */
export function pageLines(board: Board, page: Page, size: Size): readonly Line[] {
  const problems = listProblems(board);
  const body = { rows: bodyRows(size), columns: size.columns };
  const tables = pageTables(board, page);
  const summary = summaryLine(board, problems);
  if (tables.length > 0) return [summary, titleLine(page, ""), ...tablePage({ board, page, problems, tables }, body)];
  const lines = documentLines(board, page, size.columns);
  const top = firstVisibleLine(page, lines.length, size);
  const position = lines.length > body.rows ? `  lines ${top + 1}-${top + body.rows} of ${lines.length}` : "";
  return [
    summary,
    titleLine(page, position),
    ...(lines.length > 0 ? lines.slice(top, top + body.rows) : [[span("Nothing to show.", "idle")]]),
  ];
}

/** The first visible line of a text. A log shows its end unless it is paused. */
export function firstVisibleLine({ subject, paused, top }: Page, lineCount: number, size: Size): number {
  return Math.max(0, Math.min(subject.kind === "log" && !paused ? Infinity : top, lineCount - bodyRows(size)));
}

function summaryLine({ nodes, services, stale }: Board, problems: readonly Problem[]): Line {
  if (stale !== "") return [mark("failed", ` Not live. ${stale}`)];
  const ready = [...nodes.values()].filter(({ State }) => State === "ready").length;
  const { running, wanted } = countTasks([...services.values()].map(({ Explanation }) => Explanation));
  const counts = [
    `${ready}/${nodes.size} nodes ready`,
    plural(services.size, "service"),
    `${running}/${wanted} tasks running`,
  ];
  return [headlineSpan(problems), span(` · ${counts.join(" · ")}`)];
}

function headlineSpan(problems: readonly Problem[]): Span {
  const [worst] = problems;
  if (worst === undefined) return mark("ok", " All is well");
  if (worst.health === "busy") return mark("busy", ` ${changingText(problems)} changing`);
  return mark(worst.health, ` ${plural(problems.filter(({ health }) => health !== "busy").length, "problem")}`);
}

function titleLine({ subject, filter }: Page, position: string): Line {
  const title = "name" in subject ? `${subject.kind}: ${subject.name}` : subject.kind === "cluster" ? "" : subject.kind;
  return [span(filter && `/${filter}  `, "key"), span(title, "title"), span(position, "idle")];
}

function lastLine({ services }: Board, { page, prompt, notice }: State, width: number): Line {
  const service = page.subject.kind === "service" ? services.get(page.subject.id) : undefined;
  if (prompt === undefined) return [...(notice ? [notice, span("  ")] : []), ...hintLine(page, service)];
  const question =
    prompt.kind === "filter" ? "/" : `${prompt.kind === "scale" ? "Replicas" : "Image"} of ${prompt.name}: `;
  return [span(question, "key"), span(prompt.text.slice(-Math.max(1, width - question.length - 1))), span("_")];
}

interface Content {
  readonly board: Board;
  readonly page: Page;
  readonly problems: readonly Problem[];
  readonly tables: readonly Table[];
}

function tablePage(content: Content, { rows, columns }: Size): readonly Line[] {
  const { board, page, tables } = content;
  const id = "id" in page.subject ? page.subject.id : undefined;
  const charts = rows >= chartsFromRows ? chartsOf(content, id, { rows, columns }) : [];
  const sites = siteSummary(board, id, { rows: Math.floor(rows / (id === undefined ? 7 : 14)), columns });
  const lines: Line[] = id === undefined ? [] : [factsLine(board, id), ...hostLines(board, id), ...charts, []];
  const heights = divideRows(tables.map(tableHeight), Math.floor((rows - lines.length - sites.length) * tableShare));
  for (const [at, table] of tables.entries()) {
    lines.push(
      ...tableLines(table, currentCursor(page, at), at === page.focus, { rows: heights[at] ?? 0, columns }),
      [],
    );
  }
  if (sites.length > 0) lines.push(...sites, []);
  // The newest event always keeps its line.
  const reasons = reasonLines(content, id, { rows: rows - lines.length - 2, columns });
  if (reasons.length > 0) lines.push(...reasons, []);
  const events = board.events.filter((event) => id === undefined || concerns(board, event, id));
  return [...lines, ...events.slice(0, Math.max(0, rows - lines.length)).map((event) => eventLine(board, event))];
}

/** On a short page, the requests of a site take the place of its usage, which the table of tasks also has. */
function chartsOf(
  { board, page: { loaded } }: Content,
  id: string | undefined,
  { rows, columns }: Size,
): readonly Line[] {
  const usage = usageLines(loaded.history, columns);
  if (!board.services.get(id ?? "")?.URLs?.length) return usage;
  return [...(rows >= chartsFromRows + 2 * usage.length ? usage : []), ...requestLines(loaded.requests, columns)];
}

/** Divides the screen's rows. Each table gets an equal part of the room, and also the room that the others leave. */
function divideRows(wanted: readonly number[], room: number): readonly number[] {
  const total = wanted.reduce((sum, each) => sum + each, 0);
  return wanted.map((own) => Math.min(own, Math.max(Math.floor(room / wanted.length), room - (total - own))));
}

function factsLine({ services, nodes }: Board, id: string): Line {
  const service = services.get(id);
  if (service)
    return [
      ...imageLine(service),
      span(["", service.Mode, `revision ${service.Revision}`, ...entrances(service)].join(" · ")),
    ];
  const node = nodes.get(id);
  if (node === undefined) return [span("It was removed.", "warning")];
  const { State, Availability, Addr, Reserved, Capacity } = node;
  const cpus = `${Reserved.NanoCPUs / 1e9} of ${Capacity.NanoCPUs / 1e9} CPUs`;
  const memory = `${bytesText(Reserved.MemoryBytes)} of ${bytesText(Capacity.MemoryBytes)}`;
  return [span(`${State}, ${Availability} · ${Addr} · reserved ${cpus}, ${memory}`)];
}

/** The sparklines below count only the node's tasks. */
function hostLines({ nodes, usage }: Board, id: string): readonly Line[] {
  const node = nodes.get(id);
  const host = usage.Hosts?.[id];
  const disk = node && fullestDiskOf(usage, node);
  const parts = [
    ...(host
      ? [`host uses ${percentText(host.CPUShare)} of its CPUs, ${percentText(host.MemoryShare)} of its memory`]
      : []),
    ...(disk ? [`disk ${bytesText(disk.FreeBytes)} of ${bytesText(disk.TotalBytes)} free for ${disk.Path}`] : []),
  ];
  return parts.length === 0 ? [] : [[span(parts.join(" · "))]];
}

/** Says why the page's subject differs from its desired state. With little room, each problem gets one line. */
function reasonLines({ board, problems }: Content, id: string | undefined, { rows, columns }: Size): readonly Line[] {
  const service = board.services.get(id ?? "");
  if (service) {
    const Problems = [...board.problems.values()].filter((problem) => problem.Object.ID === id);
    const text = explanationText({ ...service.Explanation, Problems, At: new Date(board.atMs).toISOString() }, plain);
    const lines = text
      .trimEnd()
      .split("\n")
      .flatMap((line) => wrap(line, columns));
    if (lines.length <= rows) return lines;
  }
  // The cluster's page has no `id`, and shows all problems.
  const own = problems.filter((problem) => (id ?? problem.id) === problem.id);
  const whole = own.flatMap((problem) => problemLines(problem, columns));
  if (whole.length <= Math.max(0, rows)) return whole;
  const brief =
    own.length === 1
      ? whole
      : own.map(({ health, title, reasons }) => [mark(health, ` ${title} `), span(reasons[0] ?? "")]);
  return [
    ...brief.slice(0, Math.max(0, rows - 1)),
    [span("  p", "key"), span(" shows all causes and suggested fixes", "idle")],
  ];
}
