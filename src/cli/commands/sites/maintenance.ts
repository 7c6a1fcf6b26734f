// `skep site maintenance`
import type { SiteRoute } from "../../../docker/index.ts";
import { segment } from "../../client.ts";
import { type CommandContext, verb } from "../../command.ts";
import { CliError, forEach } from "../../errors.ts";
import { toggle } from "../../flags/basic.ts";
import { shortPollMs } from "../../progress/wait.ts";

/** The timeout for all nodes to confirm `skep site maintenance`. */
const confirmMs = 20_000;

export const maintenance = verb({
  name: "maintenance",
  use: "[OPTIONS] on|off NAME [NAME...]",
  about: "Turn a site's maintenance page on or off, without stopping its tasks",
  args: { min: 2 },
  offers: { words: ["on", "off"] },
  laterOffers: { names: ["site"] },
  flags: { detach: toggle("Exit immediately instead of waiting for the nodes", { short: "d" }) },
  async run({ args: [word, ...names], flags, client, io }) {
    if (word !== "on" && word !== "off") throw new CliError("the first argument must be on or off");
    await forEach(names, async (name) => {
      const path = `/skep/v1/sites/${segment(name)}/maintenance`;
      const sent = word === "on" ? client.post<{ Name: string }>(path) : client.delete<{ Name: string }>(path);
      const { Name } = await sent;
      if (!flags.detach) await untilConfirmed(Name, { client, io });
      io.stdout.write(`${Name} ${word === "on" ? "shows" : "no longer shows"} the maintenance page\n`);
    });
  },
});

/** Waits for every node, because a script may go on to work that no client must disturb. */
async function untilConfirmed(name: string, { client, io }: Pick<CommandContext, "client" | "io">) {
  for (const startMs = io.monotonic(); ; await io.sleep(shortPollMs(io.monotonic() - startMs))) {
    const routes = await client.get<readonly SiteRoute[]>("/skep/v1/sites");
    const nodes = routes.find(({ Name, Nodes }) => Name === name && Nodes.Serving < Nodes.Wanted)?.Nodes;
    if (nodes === undefined) return;
    if (io.monotonic() - startMs < confirmMs) continue;
    throw new CliError(
      `the change was saved, but only ${nodes.Serving} of ${nodes.Wanted} nodes have applied it to ${name}: ` +
        "see 'skep site ls'",
    );
  }
}
