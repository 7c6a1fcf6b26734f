// `skep service stats`
import type { Service } from "../../../docker/index.ts";
import { type Client, segment } from "../../client.ts";
import { anyArguments, verb } from "../../command.ts";
import { listFormat } from "../../flags/shared.ts";
import { monthFlag, printMonth } from "../month-stats.ts";
import { pastFlags, pastQueryOf, printPast, serviceTable } from "../past-stats.ts";
import { readUsage, renderStats, type StatsRow, taskRows } from "../stats.ts";

export const stats = verb({
  name: "stats",
  use: "[OPTIONS] [SERVICE...]",
  about: "Show resource usage per service, or per task of the given services",
  examples: [
    { about: "Show how a service's memory grew this week", command: "skep service stats --since 7d shop_web" },
    { about: "Show what a stack used on each day of the last month", command: "skep service stats --month last shop" },
  ],
  args: anyArguments,
  offers: { names: ["service"] },
  flags: { format: listFormat, month: monthFlag, ...pastFlags },
  async run({ flags, args, client, io }) {
    if (flags.month !== undefined) return printMonth({ ...flags, month: flags.month, stacks: args }, { client, io });
    const query = pastQueryOf(flags, io.now());
    if (query) return printPast(serviceTable, { client, io, query, format: flags.format, names: args });
    const ids: string[] = [];
    for (const name of args) ids.push((await client.get<Service>(`/services/${segment(name)}`)).ID);
    if (ids.length > 0) io.stdout.write(renderStats(await taskRows(client, "service", ids), "Node", flags.format));
    else io.stdout.write(renderStats(await serviceRows(client), "Tasks", flags.format));
  },
});

async function serviceRows(client: Client): Promise<readonly StatsRow[]> {
  const [services, { Services }] = await Promise.all([client.get<readonly Service[]>("/services"), readUsage(client)]);
  return services.map(({ ID, Spec }) => ({
    id: ID,
    name: Spec.Name ?? ID,
    usage: Services[ID],
    memoryLimit: (Spec.TaskTemplate.Resources?.Limits?.MemoryBytes ?? 0) * (Services[ID]?.Tasks ?? 0),
  }));
}
