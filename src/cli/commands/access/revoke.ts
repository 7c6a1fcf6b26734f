// `skep access revoke`
import { segment } from "../../client.js";
import { someArguments, verb } from "../../command.js";
import { forEach, needsNewerManagers } from "../../errors.js";

export const revoke = verb({
  name: "revoke",
  aliases: ["rm"],
  use: "NAME [NAME...]",
  about: "Revoke one or more credentials, and close their connections",
  args: someArguments,
  offers: { names: ["credential"] },
  flags: {},
  async run({ args, client, io }) {
    await forEach(args, async (name) => {
      await client.delete(`/skep/v1/access/${segment(name)}`).catch(needsNewerManagers("access revoke"));
      io.stdout.write(`${name}\n`);
    });
  },
});
