// Describes a stack for its export: its specs, and the networks, secrets, configs and stored images that they use.

import { storedImageId } from "../../base/index.ts";
import {
  type ExportedImage,
  type ExportedPayload,
  type ExportedService,
  encodeNetwork,
  encodeServiceSpec,
  type StackExport,
  withTemplate,
} from "../../docker/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import type { Image } from "../../gen/skep/v1/images.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { currentPayloads, projectOf, type Stack } from "../../manager/control/index.ts";
import {
  allMountsOf,
  asNamedMount,
  managesStack,
  mountedBuildOf,
  payloadKinds,
  payloadName,
  projectLabel,
  stackLabel,
  stackOf,
} from "../../model/index.ts";

export function encodeExport(stack: Stack, rights: Rights, withSecrets: boolean): Omit<StackExport, "Sources"> {
  const { view, name } = stack;
  const specs = [...stack.services.values()].map((service) => stack.specOf(service));
  const targets = new Set(specs.flatMap(({ task }) => task?.networks ?? []).map(({ target }) => target));
  const networks = [...targets].flatMap((id) => view.table("network").get(id) ?? []);
  const imageIds = specs.flatMap((spec) => [
    storedImageId(spec.task?.container?.image ?? ""),
    ...allMountsOf(spec).map(mountedBuildOf),
  ]);
  const images = [...new Set(imageIds)].flatMap((id) => view.table("image").get(id ?? "") ?? []);
  // An export contains only the stack's own images, and those of no stack if the caller is not limited to stacks.
  const mayHold = (image: Image) => image.stack === name || (image.stack === "" && managesStack(rights, undefined));
  return {
    Name: name,
    Services: specs.map((spec) => encodeService(stack, spec)),
    // Without the allocation, a network has only the addresses that its file asked for.
    Networks: networks.flatMap((row) =>
      row.labels[stackLabel] === name
        ? encodeNetwork({ row: { ...row, allocation: undefined }, containers: null })
        : [],
    ),
    Payloads: encodePayloads(stack, withSecrets),
    Images: images.filter(mayHold).map(encodeImage),
  };
}

function encodeService({ view, name }: Stack, spec: ServiceSpec): ExportedService {
  const { task } = spec;
  const container = task?.container && {
    ...task.container,
    mounts: allMountsOf(spec).map((each) => asNamedMount(each)),
  };
  const json = encodeServiceSpec({ ...spec, task: task && { ...task, container } });
  const Networks = (json.TaskTemplate.Networks ?? []).map(({ Target = "", ...rest }) => ({
    ...rest,
    Target: view.table("network").get(Target)?.name ?? Target,
  }));
  const declared = projectOf(view, name).declared?.services.find((each) => each.name === json.Name);
  return {
    Key: declared?.key ?? json.Name?.replace(`${name}_`, "") ?? "",
    Spec: withTemplate(json, { Networks }),
    DependsOn: (declared?.dependsOn ?? []).map((Key) => ({
      Key,
      Awaits: declared?.awaits.includes(Key) === true,
      Restarts: declared?.restartsWith.includes(Key) === true,
    })),
  };
}

/** The stack's own. A service refers to the others by name. */
function encodePayloads({ view, name }: Stack, withSecrets: boolean): readonly ExportedPayload[] {
  return payloadKinds.flatMap((Kind) =>
    currentPayloads(view, Kind).flatMap((row) => {
      const { annotations, templating, data = [] } = row.spec ?? {};
      // A config with `projectLabel` is Skep's own marker of the project, and not the user's.
      if (stackOf(row.spec) !== name || annotations?.labels[projectLabel] !== undefined) return [];
      return {
        Kind,
        Name: payloadName(row),
        Labels: annotations?.labels ?? {},
        ...(templating?.name && { Templating: templating.name }),
        ...((Kind === "config" || withSecrets) && { Data: Buffer.from(data).toString("base64") }),
      };
    }),
  );
}

function encodeImage({ id, platforms, manifests, blobs }: Image): ExportedImage {
  // The first entry is the index, and each further one is the manifest of a platform.
  const Platforms = manifests.slice(1).map((text, at) => {
    const { config, layers } = JSON.parse(text) as { config: { digest: string }; layers: { digest: string }[] };
    const Layers = layers.map(({ digest }) => digest);
    return { Architecture: platforms[at]?.architecture ?? "", Config: config.digest, Layers };
  });
  return { ID: id, Platforms, Blobs: Object.fromEntries(blobs.map(({ digest, bytes }) => [digest, bytes])) };
}
