// The JSON of stored images. It has no digest of a config or a layer, because an engine accepts these as proof of access.

import { type DistributionInspect, type StoredImage, timeText } from "../../docker/index.ts";
import type { Image } from "../../gen/skep/v1/images.ts";
import { type Control, revisionsByImage } from "../../manager/control/index.ts";
import { nodeName } from "../../model/index.ts";

export function encodeImages(images: readonly Image[], { view, managerStatuses }: Control): readonly StoredImage[] {
  const revisions = revisionsByImage(view);
  const managers = [...managerStatuses.all().keys()].flatMap((id) => view.table("node").get(id) ?? []);
  return images.map(({ id, tags, stack, meta, blobs, platforms, isReady, holders, faults }) => ({
    ID: id,
    Tags: tags,
    Stack: stack,
    CreatedAt: timeText(meta?.createdAt),
    Size: blobs.reduce((sum, { bytes }) => sum + bytes, 0),
    Platforms: platforms.map(({ architecture, os }) => ({ Architecture: architecture, OS: os })),
    Ready: isReady,
    Copies: managers.map((node) => ({
      NodeID: node.id,
      Hostname: nodeName(node),
      Complete: holders.includes(node.id),
      Error: faults[node.id] ?? "",
    })),
    Services: [
      ...new Set(
        (revisions.get(id) ?? []).flatMap(({ serviceId }) => view.table("service").get(serviceId)?.name ?? []),
      ),
    ].sort(),
  }));
}

/** The response with which Docker's CLI pins a name to its digest. */
export function encodeDistribution({ id, manifests, platforms }: Image): DistributionInspect {
  return {
    Descriptor: {
      mediaType: "application/vnd.oci.image.index.v1+json",
      digest: id.split("@")[1] ?? "",
      size: manifests[0]?.length ?? 0,
    },
    Platforms: platforms.map(({ architecture, os }) => ({ architecture, os })),
  };
}
