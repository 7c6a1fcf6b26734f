// `skep access update`
import type { AccessCredential, CredentialUpdate } from "../../../docker/index.js";
import { rootGrants } from "../../../model/index.js";
import { segment } from "../../client.js";
import { oneArgument, verb } from "../../command.js";
import { CliError, needsNewerManagers } from "../../errors.js";
import { list } from "../../flags/basic.js";

export const update = verb({
  name: "update",
  use: "[OPTIONS] NAME",
  about: "Change the grants and stacks of a deployer",
  args: oneArgument,
  offers: { names: ["credential"] },
  flags: {
    "grant-add": list("Add a grant; 'skep access create --help' lists them"),
    "grant-rm": list("Remove a grant"),
    "stack-add": list("Add a stack, or limit a deployer of all stacks to it", { offers: { names: ["stack"] } }),
    "stack-rm": list("Remove a stack", { offers: { names: ["stack"] } }),
  },
  async run({ flags, args: [name = ""], client, world }) {
    const body: CredentialUpdate = {
      AddGrants: flags["grant-add"],
      RemoveGrants: flags["grant-rm"],
      AddStacks: flags["stack-add"],
      RemoveStacks: flags["stack-rm"],
    };
    if (Object.values(body).every((each) => each === undefined))
      throw new CliError("one of --grant-add, --grant-rm, --stack-add and --stack-rm is required");
    const { Grants } = await client
      .post<AccessCredential>(`/skep/v1/access/${segment(name)}/update`, { body })
      .catch(needsNewerManagers("access update"));
    const asRoot = rootGrants(Grants);
    if (asRoot.length > 0)
      world.stderr.write(`WARNING: ${name} can become root on the nodes through: ${asRoot.join(", ")}\n`);
    world.stdout.write(`${name}\n`);
  },
});
