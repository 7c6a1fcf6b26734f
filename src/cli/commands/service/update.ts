// `skep service update`

import { canaryCount } from "../../../model/index.ts";
import { oneArgument, verb } from "../../command.ts";
import { waitOnService } from "../../progress/wait.ts";
import { onRollbackOf, rollsBackUnasked } from "./fail-on-rollback.ts";
import { updateFlags } from "./update-flags.ts";
import { sendUpdate, updateRequest } from "./update-request.ts";

export const update = verb({
  name: "update",
  use: "[OPTIONS] SERVICE",
  about: "Update a service",
  examples: [
    { about: "Roll out a new image", command: "skep service update --image nginx:1.31 web" },
    {
      about: "Set an environment variable, updating two tasks at a time",
      command: "skep service update --env-add LOG_LEVEL=debug --update-parallelism 2 web",
    },
  ],
  args: oneArgument,
  offers: { names: ["service"] },
  flags: updateFlags,
  async run({ flags, args: [name = ""], client, io }) {
    const asked = onRollbackOf(flags);
    const request = await updateRequest(flags, name, { client, io });
    const answer = await sendUpdate(client, request, flags.rollback === true);
    for (const warning of answer.Warnings ?? []) io.stderr.write(`${warning}\n`);
    io.stdout.write(`${name}\n`);
    if (flags.detach === true) return undefined;
    // A rollback that only Skep's defaults cause always fails the command. With canaries, the user has asked for it.
    const hasCanaries = request.spec.Labels?.[canaryCount.name] !== undefined;
    const onRollback = !hasCanaries && rollsBackUnasked(request.spec) ? "fail" : asked;
    const wait = { id: request.service.ID, name, quiet: flags.quiet ?? false };
    return waitOnService(flags.rollback === true ? wait : { ...wait, onRollback }, { client, io });
  },
});
