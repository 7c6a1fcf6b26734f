// `skep image push`
import { parseImage } from "../../../base/index.js";
import { oneArgument, verb } from "../../command.js";
import { CliError, needsNewerManagers } from "../../errors.js";
import { text } from "../../flags/basic.js";
import { quietProgress } from "../../flags/shared.js";
import { buildHostFlag } from "../stack/builds.js";
import { checkStackName } from "../stack/files.js";

export const push = verb({
  name: "push",
  use: "[OPTIONS] IMAGE",
  about: "Send an image of the local engine to the managers, and print its name in the swarm",
  args: oneArgument,
  flags: {
    "build-host": buildHostFlag,
    quiet: quietProgress,
    stack: text("The stack that owns the image, so that its deployers can use it"),
  },
  async run({
    flags: { stack = "", quiet: isQuiet = false, "build-host": buildHost },
    args: [given = ""],
    client,
    world,
  }) {
    const reference = parseImage(given);
    if (reference === undefined || given.startsWith("sha256:"))
      throw new CliError(`invalid reference format: ${JSON.stringify(given)}. Use the image's name, such as web:1.2.`);
    if (stack !== "") checkStackName(stack);
    // A refusal comes before the export, which may take minutes.
    await client
      .post("/skep/v1/images/platforms", { query: { stack }, body: {} })
      .catch(needsNewerManagers("image push"));
    const { DockerCli, Push } = await import("../../images/index.js");
    const docker = new DockerCli({ buildHost, swarmHost: client.host }, world);
    const images = [{ ...(await docker.inspect([given])), config: undefined }];
    const [name, tag] = [reference.path.split("/").at(-1) ?? "", reference.tag ?? "latest"];
    const { ID } = await new Push({ stack, name, tag, images, isQuiet }, docker, { client, world }).run();
    world.stdout.write(`${ID.replace("@", `:${tag}@`)}\n`);
  },
});
