// `skep node rm`
import { segment } from "../../client.js";
import { someArguments, verb } from "../../command.js";
import { forEach } from "../../errors.js";
import { removalNotes } from "../../explain/node-plan.js";
import { toggle } from "../../flags/basic.js";

export const rm = verb({
  name: "rm",
  aliases: ["remove"],
  use: "[OPTIONS] NODE [NODE...]",
  about: "Remove one or more nodes from the swarm",
  args: someArguments,
  offers: { names: ["node"] },
  flags: { force: toggle("Force remove a node from the swarm", { short: "f" }) },
  async run({ flags, args, client, io }) {
    const query = { force: flags.force === true ? 1 : undefined };
    await forEach(args, async (name) => {
      await client.delete(`/nodes/${segment(name)}`, { query });
      io.stdout.write(`${name}\n`);
      for (const note of await removalNotes(client, name)) io.stderr.write(`${note}\n`);
    });
  },
});
