// `skep site retry`
import { segment } from "../../client.js";
import { someArguments, verb } from "../../command.js";
import { forEach, needsNewerManagers } from "../../errors.js";
import { toggle } from "../../flags/basic.js";

export const retry = verb({
  name: "retry",
  use: "[OPTIONS] NAME [NAME...]",
  about: "Try again at once to get the certificate of one or more sites",
  args: someArguments,
  flags: {
    force: toggle("Order although Skep's own check of the name fails, or the authority has asked to wait"),
    renew: toggle("Replace a certificate that is not due, such as after its revocation"),
  },
  async run({ args, flags, client, world }) {
    const query = { force: flags.force ?? false, renew: flags.renew ?? false };
    await forEach(args, async (name) => {
      await client.post(`/skep/v1/sites/${segment(name)}/retry`, { query }).catch(needsNewerManagers("site retry"));
      world.stdout.write(`${name}\n`);
    });
  },
});
