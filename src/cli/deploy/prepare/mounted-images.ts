// The source of an image mount is chosen, pulled and built like a service's image. So while a deploy decides on the
// images, each source stands in the stack as a service of its own.

import { isStoredImage, parseImage } from "../../../base/index.js";
import type { StackService } from "../../../compose/index.js";
import {
  composeServiceLabel,
  imageOf,
  type Mount,
  mountsOf,
  type Service,
  type ServiceSpec,
  stackImageLabel,
  withContainer,
} from "../../../docker/index.js";
import { hasDigest, taggedImage } from "../../registry/image-names.js";
import type { ReadStack } from "../read/files.js";
import { objectName } from "../read/members.js";
import type { DeployRequest } from "../request.js";
import { type ChosenImage, type Images, namesImage } from "./image-choice.js";

/** The services that stand in for the image mounts of these services. */
export function standInsOf(services: readonly StackService[]): readonly StackService[] {
  return services.flatMap(({ name, key, origin, spec, pullPolicy }) =>
    mountsOf(spec)
      .filter(namesRepository)
      .map((mount) => ({
        name: nameOf(name, mount),
        key,
        origin,
        pullPolicy,
        spec: specOf(spec, mount),
        dependencies: [],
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
  images: Images,
): Promise<ReadStack> {
  const standIns = new Map(stack.services.flatMap((each) => (isStandIn(each) ? [[each.name, each] as const] : [])));
  const choose = async (standIn: StackService): Promise<ChosenImage> => {
    const now = present.find((each) => objectName(each) === standIn.name)?.Spec;
    const chosen = standIn.isPinned ? standIn.spec : standIn.currentBuild;
    const isNew =
      chosen && hasDigest(imageOf(chosen)) && !members.some(({ Spec }) => imageOf(Spec) === imageOf(chosen));
    const isFresh = standIn.isPinned ? flags.build : flags["resolve-image"] === "always";
    // A mount without a digest uses the node's own image, until the user chooses another.
    if (now && !hasDigest(imageOf(now)) && !isNew && !isFresh) return { spec: now };
    return standIn.isPinned ? standIn : images.choose(standIn, now, standIn.currentBuild ?? now);
  };
  const choices = new Map(
    await Promise.all([...standIns].map(async ([name, each]) => [name, await choose(each)] as const)),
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
      return { ...service, spec: withContainer(spec, { Mounts }), mountedImages, missingMount };
    });
  return { ...stack, services };
}

/** An ID or a template names no image that could be looked up, and the managers' own names are final. */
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
