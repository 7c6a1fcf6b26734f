// Resolves the images of `type: image` mounts. They are chosen, pulled and built like a service's image, so each is
// temporarily added to the stack as a service of its own, a *stand-in*.

import { isStoredImage, parseImage } from "../../../base/index.ts";
import type { StackService } from "../../../compose/index.ts";
import {
  composeServiceLabel,
  imageOf,
  type Mount,
  mountsOf,
  type Service,
  type ServiceSpec,
  stackImageLabel,
  withContainer,
} from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import { hasDigest, taggedImage } from "../../registry/image-names.ts";
import type { ReadStack } from "../read/files.ts";
import { objectName } from "../read/members.ts";
import type { DeployRequest } from "../request.ts";
import { type ChosenImage, Images, namesImage } from "./image-choice.ts";
import { hasImageAlready } from "./local-mounts.ts";

/**
 * One stand-in for each image mount, named like `shop_web:/assets`. The stand-in of a `pre_start` step's mount is a
 * step of the stand-in for the same target in its service.
 */
export function standInsOf(services: readonly StackService[]): readonly StackService[] {
  return services.flatMap(({ name, key, origin, spec, pullPolicy, precedes }) =>
    mountsOf(spec)
      .filter(namesRepository)
      .map((mount) => ({
        name: nameOf(name, mount),
        key,
        origin,
        pullPolicy,
        spec: specOf(spec, mount),
        dependencies: [],
        ...(precedes && { precedes: { service: nameOf(precedes.service, mount), sharesImage: false } }),
      })),
  );
}

/** The members that stand in for the images from a registry that these services mount now. */
export function presentStandIns(services: readonly StackService[], members: readonly Service[]): readonly Service[] {
  return services.flatMap(({ name, spec }) => {
    const member = members.find((each) => objectName(each) === name);
    return mountsOf(spec).flatMap((mount) => {
      const now = member && mountsOf(member.Spec).find(({ Target }) => Target === mount.Target);
      if (!member || !now || !namesRepository(mount) || !namesRepository(now)) return [];
      const Spec = withContainer(specOf(member.Spec, mount), { Image: now.Source ?? "" });
      return namesImage(Spec, tagged(mount)) ? { ...member, Spec } : [];
    });
  });
}

/** Gives each mount the image of its stand-in, and removes the stand-ins. `present`: from `presentStandIns`. */
export async function withMountedImages(
  stack: ReadStack,
  { flags }: DeployRequest,
  { members, present }: Readonly<Record<"members" | "present", readonly Service[]>>,
  context: CommandContext,
): Promise<ReadStack> {
  const images = new Images(stack.name, flags, context);
  const presentOf = (name: string) => present.find((each) => objectName(each) === name);
  const choose = async (standIn: StackService): Promise<ChosenImage> => {
    // `isPinned`: a build has decided the image. `currentBuild`: the image that the project has recorded for the tag.
    const { name, isPinned, currentBuild, precedes } = standIn;
    const member = presentOf(name);
    const now = member?.Spec;
    const chooseAnew = () => (isPinned ? standIn : images.choose(standIn, now, currentBuild ?? now));
    if (member === undefined || hasDigest(imageOf(member.Spec))) return chooseAnew();
    // A mount without a digest uses the node's own image, until the user chooses another.
    const isChosen =
      isPinned || (currentBuild && hasDigest(imageOf(currentBuild))) || flags["resolve-image"] === "always";
    if (!isChosen) return { spec: member.Spec };
    const chosen = await chooseAnew();
    // A step follows its service, which may have been deployed again since the step ran.
    const owner = precedes && presentOf(precedes.service);
    const isLikeOwner = owner !== undefined && imageOf(owner.Spec) === imageOf(member.Spec);
    const mount = {
      stack: stack.name,
      members,
      service: members.find(({ ID }) => ID === (isLikeOwner ? owner : member).ID) ?? member,
    };
    // The mount stays as it is if no digest was found, or if the service has that very image already.
    const isKept = !hasDigest(imageOf(chosen.spec)) || (await hasImageAlready(mount, imageOf(chosen.spec), context));
    return isKept ? { spec: member.Spec } : chosen;
  };
  const choices = new Map(
    await Promise.all(stack.services.filter(isStandIn).map(async (each) => [each.name, await choose(each)] as const)),
  );
  const services = stack.services
    .filter((each) => !isStandIn(each))
    .map((service): StackService => {
      const { name, spec } = service;
      const mounted = mountsOf(spec).flatMap((mount) => choices.get(nameOf(name, mount)) ?? []);
      if (mounted.length === 0) return service;
      const Mounts = mountsOf(spec).map((mount) => {
        const image = imageOf(choices.get(nameOf(name, mount))?.spec ?? spec);
        return choices.has(nameOf(name, mount)) && hasDigest(image) ? { ...mount, Source: image } : mount;
      });
      const missingMount = mounted.find(({ missingImage }) => missingImage)?.missingImage;
      const mountedImages = mounted.map((each) => each.spec);
      const users = [service, ...stack.services.filter((each) => each.name.startsWith(`${name}:`))];
      const moved = {
        movedTags: users.flatMap(({ movedTags = [] }) => movedTags),
        isChosenAgain: users.some(({ isChosenAgain }) => isChosenAgain),
      };
      return { ...service, ...moved, spec: withContainer(spec, { Mounts }), mountedImages, missingMount };
    });
  return { ...stack, services };
}

/**
 * Whether the mount names an image to look up. An ID or a template does not, nor does an image that the managers store.
 */
function namesRepository({ Type, Source = "" }: Mount): boolean {
  const isId = /^(sha256:)?[0-9a-f]{12,}$/.test(Source);
  return Type === "image" && !isId && !isStoredImage(Source) && parseImage(Source) !== undefined;
}

/** No service's name has a colon. */
const nameOf = (service: string, { Target }: Mount): string => `${service}:${Target}`;
export const isStandIn = ({ name }: StackService): boolean => name.includes(":");
const tagged = ({ Source = "" }: Mount): string => taggedImage(Source) ?? Source;

function specOf({ Name = "", Labels, Mode }: ServiceSpec, mount: Mount): ServiceSpec {
  const { Source: Image = "" } = mount;
  return {
    Name: nameOf(Name, mount),
    Labels: { ...Labels, [stackImageLabel]: Image },
    TaskTemplate: { ForceUpdate: 0, ContainerSpec: { Image, Labels: { [composeServiceLabel]: Image } } },
    Mode,
  };
}
