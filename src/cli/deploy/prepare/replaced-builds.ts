// Detects that a user has replaced the image of a project's build with `docker build -t`. As in Docker Compose, the
// project then runs that image.

import { isNameOfStoredImage, shortestImageName } from "../../../base/index.ts";
import type { StackService } from "../../../compose/index.ts";
import type { CommandContext } from "../../command.ts";
import { ignoreCliError } from "../../errors.ts";
import type { ReadStack } from "../read/files.ts";
import { changeRecord } from "../record.ts";
import type { DeployRequest } from "../request.ts";
import { builtFrom, engineNamesOf, withBuilt } from "./builds.ts";
import { tagOf } from "./current-builds.ts";

/**
 * Only on the swarm's own host. What a laptop builds under that name, such as for its own tests, is not meant for the
 * server. Neither is the build of another project, which has a stored image's name too.
 */
export async function withReplacedBuilds(
  stack: ReadStack,
  { flags, isDryRun }: DeployRequest,
  context: CommandContext,
): Promise<ReadStack> {
  const { client, io } = context;
  // An empty `service` marks a build that does not run, because the project keeps its earlier result.
  const kept = stack.builds.filter(({ service, fault }) => service === "" && !fault);
  if (kept.length === 0 || client.address.kind !== "unix" || flags["no-recreate"]) return stack;
  const { DockerCli, imageInEngine, Push, withMemory } = await import("../../images/index.ts");
  const wish = { buildHost: flags["build-host"], swarmHost: client.host };
  const docker = await DockerCli.open(wish, io).catch(ignoreCliError);
  const namesOf = (key: string) => engineNamesOf(stack.name, key, stack.outline.services.get(key)?.builtImage);
  const images = (await docker?.tagsOf(kept.flatMap(({ key }) => namesOf(key)))) ?? [];
  const tagsWith = (name = "") => images.find((tags) => tags.map(shortestImageName).includes(shortestImageName(name)));
  let { services } = stack;
  for (const build of kept) {
    // A build has two tags in the engine: Compose's, such as `shop-web`, and a second one in the stack's repository.
    // The user has replaced it if both exist, but the image with Compose's tag has none of Skep's.
    const [own = "", second = ""] = namesOf(build.key);
    const users = services.filter(({ spec }) => build.images.includes(tagOf(spec)));
    if (!docker || users.length === 0 || !tagsWith(second) || (tagsWith(own)?.some(isNameOfStoredImage) ?? true))
      continue;
    // A dry run only reports the moved tag. A real one uploads the image, records it, and moves the second tag to it.
    let replace = (service: StackService): StackService => ({ ...service, movedTags: [own] });
    if (!isDryRun) {
      const local = await docker.inspect([own]);
      const [pushed] = await withMemory(stack.name, io, ({ configs }) => {
        const image = { name: build.key, tag: "latest", platforms: [imageInEngine(local, docker, configs)] };
        return new Push({ stack: stack.name, images: [image], isQuiet: flags.quiet === true }, context).run();
      });
      if (pushed) replace = (service) => withBuilt(service, builtFrom(pushed));
      await changeRecord(stack.name, { chosen: users.map((each) => replace(each).spec) }, context);
      await docker.output(["docker", "image", "tag", local.id, second]);
    }
    services = services.map((each) => (users.includes(each) ? replace(each) : each));
  }
  return { ...stack, services };
}
