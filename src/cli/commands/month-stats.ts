// The table of `service stats` and `site ls` with `--month`: a row for each stack, or for each day of some stacks.
import type { MonthlyUsage, UsageTotals } from "../../docker/index.ts";
import type { CommandContext } from "../command.ts";
import { CliError } from "../errors.ts";
import { text } from "../flags/basic.ts";
import { showBytes } from "../flags/quantities.ts";
import { renderListing } from "../format.ts";
import { listingOf, reportCoverage } from "./coverage.ts";
import type { PeriodFlags } from "./service/logs.ts";

export const monthFlag = text('Show the totals of each stack in a calendar month ("2026-01", "this" or "last")');

type Row = UsageTotals & { readonly Stack: string };

const texts: Readonly<Record<string, readonly [header: string, (row: Row) => string]>> = {
  CPU: ["CPU HOURS", ({ CPUSeconds }) => (CPUSeconds / 3_600).toFixed(2)],
  Memory: ["MEM GiB-HOURS", ({ MemoryByteHours }) => (MemoryByteHours / 2 ** 30).toFixed(2)],
  NetIO: ["NET IN / OUT", ({ RxBytes, TxBytes }) => `${showBytes(RxBytes)} / ${showBytes(TxBytes)}`],
  Volumes: ["VOLUMES", ({ VolumeBytes }) => showBytes(VolumeBytes)],
  Backups: ["BACKUPS", ({ BackupBytes }) => showBytes(BackupBytes)],
};
const shown = ["Stack", "Period", "CPU", "Memory", "NetIO", "Requests", "Errors", "Volumes", "Backups"];
const numbers = ["Complete", "CPUSeconds", "MemoryByteHours", "RxBytes", "TxBytes", "VolumeBytes", "BackupBytes"];

interface Request extends PeriodFlags {
  readonly month: string;
  readonly format?: string | undefined;
  readonly stacks?: readonly string[];
}

export async function printMonth(
  { month, format, stacks = [], since, until }: Request,
  { client, io }: CommandContext,
) {
  if (since !== undefined || until !== undefined)
    throw new CliError("conflicting options: --month and --since or --until");
  const usage = await client.get<MonthlyUsage>("/skep/v1/usage/months", { query: { month, stack: stacks } });
  const rows = usage.Stacks.flatMap(
    ({ Days, ...total }) => Days?.map((day) => ({ Stack: total.Stack, ...day })) ?? total,
  );
  const headers = Object.fromEntries(Object.entries(texts).map(([field, [header]]) => [field, header]));
  const listing = listingOf("*formatter.monthContext", [...shown, ...numbers], shown, { ...headers, Errors: "5XX" });
  const withTexts = rows.map((row) => ({
    ...row,
    ...Object.fromEntries(Object.entries(texts).map(([field, [, textOf]]) => [field, textOf(row)])),
  }));
  io.stdout.write(renderListing(listing, withTexts, { format, quiet: false }));
  const unknown = stacks.filter((name) => !usage.Stacks.some(({ Stack }) => Stack === name));
  const Incomplete = [...usage.Incomplete, ...unknown.map((name) => `Stack ${name} has no usage in ${usage.Month}.`)];
  reportCoverage({ ...usage, Incomplete }, io);
}
