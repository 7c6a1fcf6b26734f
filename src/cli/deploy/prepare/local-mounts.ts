// Tells whether an image mount without a digest, as the Docker CLI deploys it, already has a given image.
//
// Adding the digest would replace the tasks and repeat their `pre_start` steps, so a deploy does that only for another
// image. The engine does not report which image a container has mounted, so this is inferred from the node's tags.

import { isStoredImage } from "../../../base/index.ts";
import { imageOf, type Service, type StoredImage } from "../../../docker/index.ts";
import type { ImagePresence } from "../../../model/index.ts";
import type { CommandContext } from "../../command.ts";
import { objectName } from "../read/members.ts";
import { readHistory } from "../read/state.ts";

export interface LocalMount {
  readonly stack: string;
  /** The service that mounts the tag. */
  readonly service: Service;
  readonly members: readonly Service[];
}

/** Whether the mount already has this image, which has a digest. */
export function hasImageAlready(mount: LocalMount, image: string, context: CommandContext): Promise<boolean> {
  return (isStoredImage(image) ? hasBuild : hasPulledImage)(mount, image, context);
}

/** Each build moves the node's tag, so the service has the one that was current at its last deploy. */
async function hasBuild({ stack, service, members }: LocalMount, image: string, context: CommandContext) {
  const repositoryOf = (name: string) => name.split("@")[0];
  const builds = members.map(({ Spec }) => imageOf(Spec)).filter((each) => repositoryOf(each) === repositoryOf(image));
  // The stack's services run other builds of this repository, so this one is new.
  if (builds.length > 0 && !builds.includes(image)) return false;
  const [[stored], { Releases }] = await Promise.all([
    context.client.get<readonly StoredImage[]>("/skep/v1/images", { query: { name: image } }),
    readHistory(stack, context),
  ]);
  // The service's last deploy. A release without an author is not a deploy.
  const release = Releases.find(({ Author, Changed }) => Author !== undefined && Changed.includes(objectName(service)));
  return stored !== undefined && Date.parse(stored.CreatedAt) <= Date.parse(release?.CreatedAt ?? service.UpdatedAt);
}

/** A node pulls by digest, which leaves its tag where it was. */
async function hasPulledImage({ stack, service }: LocalMount, Image: string, { client }: CommandContext) {
  const { Presence } = await client.post<{ Presence: ImagePresence }>("/skep/v1/images/presence", {
    query: { stack },
    body: { Image, TaggedFor: service.ID },
  });
  return Presence === "present";
}
