// `skep access update`

import type { AccessCredential, CredentialUpdate } from "../../../docker/index.ts";
import { patternsFor, rootGrants } from "../../../model/index.ts";
import { segment } from "../../client.ts";
import { oneArgument, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { list, toggle } from "../../flags/basic.ts";
import { validity } from "../../flags/quantities.ts";
import { warn } from "../../io.ts";
import { awaitSavedRevocation } from "./saved.ts";

export const update = verb({
  name: "update",
  use: "[OPTIONS] NAME",
  about: "Change the permissions, allowed stacks or expiry of a credential, or resume a suspended credential",
  args: oneArgument,
  offers: { names: ["credential"] },
  flags: {
    expires: validity("New lifetime from now, such as 90d; the holder keeps the same file"),
    "grant-add": list("Grant a permission (see 'skep access create --help' for the list)"),
    "grant-rm": list("Revoke a permission"),
    resume: toggle("Resume a credential that a restore of the swarm has suspended"),
    "stack-add": list("Allow access to a stack (a credential with access to all stacks becomes restricted to it)", {
      offers: { names: ["stack"] },
    }),
    "stack-rm": list("Revoke access to a stack", { offers: { names: ["stack"] } }),
  },
  async run({ flags, args: [name = ""], client, io }) {
    const body: CredentialUpdate = {
      AddGrants: flags["grant-add"],
      RemoveGrants: flags["grant-rm"],
      AddStacks: flags["stack-add"],
      RemoveStacks: flags["stack-rm"],
      ExpiresIn: flags.expires,
      Resume: flags.resume || undefined,
    };
    if (Object.values(body).every((each) => each === undefined))
      throw new CliError("one of --expires, --grant-add, --grant-rm, --resume, --stack-add and --stack-rm is required");
    const path = `/skep/v1/access/${segment(name)}/update`;
    const { Grants, Stacks, ExpiresAt } = await client.post<AccessCredential>(path, { body });
    if (flags.expires !== undefined) io.stderr.write(`Credential ${name} is valid until ${ExpiresAt.slice(0, 19)}Z.\n`);
    const asRoot = rootGrants(Grants);
    if (asRoot.length > 0)
      io.stderr.write(
        `WARNING: ${name} can gain root access to the nodes through these grants: ${asRoot.join(", ")}\n`,
      );
    const previews = (body.RemoveStacks ?? []).flatMap((stack) =>
      patternsFor(Stacks, stack).map((pattern) => `${name} can still deploy ${stack} as a preview, through ${pattern}`),
    );
    warn(previews, io);
    io.stdout.write(`${name}\n`);
    // A change that may take rights away must reach the backups, or a restore of the swarm would undo it. Adding a
    // stack is such a change, because it limits a credential for all stacks to that one.
    if (body.RemoveGrants ?? body.RemoveStacks ?? body.AddStacks ?? body.ExpiresIn)
      await awaitSavedRevocation({ client, io });
  },
});
