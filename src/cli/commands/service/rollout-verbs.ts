// `skep service promote`, `pause` and `resume`: steer an update that is under way.
import type { Service } from "../../../docker/index.ts";
import { segment } from "../../client.ts";
import { type CommandContext, oneArgument, verb } from "../../command.ts";
import { detach, quietProgress } from "../../flags/shared.ts";
import { waitOnService } from "../../progress/wait.ts";
import { onRollbackOf, rollbackFlags, rollsBackUnasked } from "./fail-on-rollback.ts";

export const promote = continuing(
  "promote",
  "Approve the canary tasks of a service and roll out the update to the rest",
);
export const resume = continuing("resume", "Continue a paused update or rollback");

export const pause = verb({
  name: "pause",
  use: "SERVICE",
  about: "Pause the update or rollback of a service",
  args: oneArgument,
  offers: { names: ["service"] },
  flags: {},
  async run({ args: [name = ""], client, io }) {
    await send("pause", name, { client, io });
    return undefined;
  },
});

function continuing(action: "promote" | "resume", about: string) {
  return verb({
    name: action,
    use: "[OPTIONS] SERVICE",
    about,
    args: oneArgument,
    offers: { names: ["service"] },
    flags: { detach, quiet: quietProgress, ...rollbackFlags },
    async run({ flags, args: [name = ""], client, io }) {
      const asked = onRollbackOf(flags);
      const { ID: id, Spec, UpdateStatus } = await send(action, name, { client, io });
      if (flags.detach === true) return undefined;
      const isUpdate = !UpdateStatus?.State?.startsWith("rollback");
      // A site rolls back by Skep's default, and not by the user's choice, so such a rollback fails the command.
      const onRollback = isUpdate && rollsBackUnasked(Spec) ? "fail" : asked;
      return waitOnService({ id, name, quiet: flags.quiet ?? false, onRollback }, { client, io });
    },
  });
}

/** Returns the service as it was before. */
async function send(action: string, name: string, { client, io }: CommandContext): Promise<Service> {
  const service = await client.get<Service>(`/services/${segment(name)}`);
  await client.post(`/skep/v1/services/${service.ID}/${action}`);
  io.stdout.write(`${name}\n`);
  return service;
}
