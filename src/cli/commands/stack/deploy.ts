// `skep stack deploy`
import { verb } from "../../command.js";
import { CliError } from "../../errors.js";
import { toggle } from "../../flags/basic.js";
import { positiveDuration } from "../../flags/quantities.js";
import { quietProgress } from "../../flags/shared.js";
import { buildFlags, withBuiltImages } from "./builds.js";
import { changeFlags, stackChanges } from "./changes.js";
import { Deployment } from "./deployment.js";
import { fileFlags, readStack } from "./files.js";
import { uncheckedImagesError } from "./images.js";
import { capacityLossError } from "./losses.js";
import { objectName } from "./members.js";
import { applyResources } from "./resources.js";
import { withPayloadIds } from "./specs.js";

export const deploy = verb({
  name: "deploy",
  aliases: ["up"],
  use: "[OPTIONS] [STACK]",
  about: "Deploy a new stack or update an existing stack",
  args: { min: 0, max: 1 },
  offers: { names: ["stack"] },
  flags: {
    ...fileFlags,
    ...changeFlags,
    ...buildFlags,
    detach: toggle("Exit once all services are sent, instead of waiting for them to converge", { short: "d" }),
    quiet: quietProgress,
    timeout: positiveDuration("Fail if the stack does not run after this time", { shown: "5m without progress" }),
  },
  async run({ flags, args: [name], client, world }) {
    const parts = { client, world };
    const stack = await withBuiltImages(await readStack(name, flags, world), flags, parts);
    const changes = await stackChanges(stack, flags, parts);
    const refusal = flags.force === true ? undefined : capacityLossError(changes, flags.prune === true);
    if (refusal !== undefined) throw new CliError(refusal);
    const { resources, services, orphans } = changes;
    const ids = await applyResources(resources, stack, parts);
    for (const orphan of flags.prune === true ? orphans : []) {
      world.stdout.write(`Removing service ${objectName(orphan)}\n`);
      await client.delete(`/services/${orphan.ID}`);
    }
    const [first, ...others] = flags.prune === true ? [] : orphans.map(objectName);
    const likewise = others.length === 0 ? "" : `. Likewise: ${others.join(", ")}`;
    if (first) world.stderr.write(`WARNING: the service ${first} is not in the file: --prune removes it${likewise}\n`);
    const options = {
      stack: stack.name,
      changes: services.map((change) => ({ ...change, spec: withPayloadIds(change.spec, ids) })),
      detaches: flags.detach === true,
      isQuiet: flags.quiet === true,
      timeoutMs: flags.timeout ? flags.timeout / 1e6 : undefined,
    };
    await new Deployment(options, parts).run();
    // It comes last, so that an outage of the registry holds back no other change.
    const doubt = uncheckedImagesError(services);
    if (doubt !== undefined) throw new CliError(doubt);
  },
});
