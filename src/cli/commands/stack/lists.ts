// `skep stack ls`, `ps` and `services`
import { type Service, stackLabel } from "../../../docker/index.js";
import { filtersParam } from "../../client.js";
import { noArguments, oneArgument, verb } from "../../command.js";
import { CliError } from "../../errors.js";
import { toggle } from "../../flags/basic.js";
import { filter } from "../../flags/filter.js";
import { listFormat } from "../../flags/shared.js";
import { type Listing, renderListing } from "../../format.js";
import { compareNatural } from "../../words.js";
import { serviceListing } from "../service/ls.js";
import { withNodes } from "../service/ps.js";
import { printTasks, taskFlags } from "../tasks.js";
import { byName, listStackObjects } from "./members.js";

export const ls = verb({
  name: "ls",
  aliases: ["list"],
  use: "[OPTIONS]",
  about: "List stacks",
  args: noArguments,
  flags: { format: listFormat },
  async run({ flags, client, world }) {
    const counts = new Map<string, number>();
    const query = { filters: filtersParam({ label: [stackLabel] }) };
    for (const { Spec } of await client.get<readonly Service[]>("/services", { query })) {
      const name = Spec.Labels?.[stackLabel] ?? "";
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    const sorted = [...counts].sort(([a], [b]) => compareNatural(a, b));
    world.stdout.write(renderListing(listing, sorted, { format: flags.format, quiet: false }));
  },
});

const listing: Listing<readonly [string, number]> = {
  typeName: "*formatter.stackContext",
  headers: { Name: "NAME", Services: "SERVICES" },
  table: "{{.Name}}\t{{.Services}}",
  raw: "name: {{.Name}}\nservices: {{.Services}}\n",
  quiet: "{{.Name}}",
  columns: ([name, count]) => ({ Name: () => name, Services: () => String(count) }),
};

export const ps = verb({
  name: "ps",
  use: "[OPTIONS] STACK",
  about: "List the tasks in the stack",
  args: oneArgument,
  offers: { names: ["stack"] },
  flags: taskFlags,
  async run({ flags, args: [stack = ""], client, world }) {
    const tasks = await listStackObjects(stack, "tasks", client, {
      filters: await withNodes(flags.filter ?? {}, client),
    });
    if (tasks.length === 0) throw new CliError(`nothing found in stack: ${stack}`);
    await printTasks(tasks, flags, { client, world });
  },
});

export const services = verb({
  name: "services",
  use: "[OPTIONS] STACK",
  about: "List the services in the stack",
  args: oneArgument,
  offers: { names: ["stack"] },
  flags: { filter: filter(), format: listFormat, quiet: toggle("Only display IDs", { short: "q" }) },
  async run({ flags: { filter: filters, format, quiet = false }, args: [stack = ""], client, world }) {
    const found = await listStackObjects(stack, "services", client, { filters, status: !quiet });
    if (found.length === 0) world.stderr.write(`Nothing found in stack: ${stack}\n`);
    else world.stdout.write(renderListing(serviceListing, byName(found), { format, quiet }));
  },
});
