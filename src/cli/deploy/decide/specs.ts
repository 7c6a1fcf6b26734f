// Helpers that complete a spec from a Compose file with facts from the swarm, such as the IDs of secrets and configs,
// so that it can be compared with the current spec and sent. Pure.

import {
  type Mount,
  type PayloadKind,
  type PortConfig,
  type ServiceSpec,
  withContainer,
  withTemplate,
} from "../../../docker/index.ts";
import { expectedMembersLabel, isPlatform } from "../../../model/index.ts";

/**
 * The API version in which specs are sent. In an older one, an update would keep swap settings that the spec omits,
 * whereas a file describes the whole service.
 */
export const wholeSpecPrefix = "/v1.52";

export const portKey = ({ PublishedPort, Protocol }: PortConfig): string => `${PublishedPort}/${Protocol}`;

/** `secret shop_password` */
export const payloadKey = (kind: PayloadKind, name: string): string => `${kind} ${name}`;

export function payloadKeysOf({ TaskTemplate: { ContainerSpec } }: ServiceSpec): readonly string[] {
  return [
    ...(ContainerSpec?.Secrets ?? []).map(({ SecretName }) => payloadKey("secret", SecretName)),
    ...(ContainerSpec?.Configs ?? []).map(({ ConfigName }) => payloadKey("config", ConfigName)),
  ];
}

export function withNetworkNames(spec: ServiceSpec, names: ReadonlyMap<string | undefined, string>): ServiceSpec {
  const Networks = (spec.TaskTemplate.Networks ?? []).map((each) => ({
    ...each,
    Target: names.get(each.Target) ?? each.Target ?? "",
  }));
  return withTemplate(spec, { Networks });
}

/** An absent address would keep its value, so a removed `ipv4_address` must be sent as empty. */
export function withClearedAddresses(spec: ServiceSpec, present: ServiceSpec): ServiceSpec {
  if (!present.TaskTemplate.Networks?.some(({ IPv4Address }) => IPv4Address)) return spec;
  return withTemplate(spec, {
    Networks: spec.TaskTemplate.Networks?.map((each) => ({ IPv4Address: "", ...each })) ?? [],
  });
}

/** Tells that `skep stack` read the service's file. A deploy with the Docker CLI removes the label. */
const clientLabel = "skep.stack.client";

export const hasClientLabel = ({ Labels }: ServiceSpec): boolean => Labels?.[clientLabel] !== undefined;
export const withClientLabel = (spec: ServiceSpec): ServiceSpec => ({
  ...spec,
  Labels: { ...spec.Labels, [clientLabel]: "skep" },
});

export const withForceUpdate = (spec: ServiceSpec): ServiceSpec =>
  withTemplate(spec, { ForceUpdate: spec.TaskTemplate.ForceUpdate + 1 });

/** Fills in the missing IDs, and leaves out the secrets and configs that have none yet. */
export function withPayloadIds(spec: ServiceSpec, ids: ReadonlyMap<string, string>): ServiceSpec {
  const { Secrets, Configs, Privileges } = spec.TaskTemplate.ContainerSpec ?? {};
  const idOf = (kind: PayloadKind, name: string): string => ids.get(payloadKey(kind, name)) ?? "";
  const given = Privileges?.CredentialSpec?.Config;
  // A spec from the file has the name of this config, and one from the swarm has its ID.
  const credentials = Configs?.some(({ ConfigID }) => ConfigID === given) ? undefined : given;
  const Config = idOf("config", credentials ?? "");
  return withContainer(spec, {
    Secrets: (Secrets ?? [])
      .map((each) => ({ ...each, SecretID: each.SecretID || idOf("secret", each.SecretName) }))
      .filter(({ SecretID }) => SecretID),
    Configs: (Configs ?? [])
      .map((each) => ({ ...each, ConfigID: each.ConfigID || idOf("config", each.ConfigName) }))
      .filter(({ ConfigID }) => ConfigID),
    ...(Privileges &&
      credentials && {
        Privileges: { ...Privileges, CredentialSpec: Config ? { Config, File: "", Registry: "" } : null },
      }),
  });
}

/** Clears the IDs of these secrets and configs in a spec from the swarm, because the deploy may rotate them. */
export function withoutPayloadIds(spec: ServiceSpec, ids: ReadonlyMap<string, string>): ServiceSpec {
  const { Secrets, Configs } = spec.TaskTemplate.ContainerSpec ?? {};
  return withContainer(spec, {
    Secrets: (Secrets ?? []).map((each) =>
      ids.has(payloadKey("secret", each.SecretName)) ? { ...each, SecretID: "" } : each,
    ),
    Configs: (Configs ?? []).map((each) =>
      each.File && ids.has(payloadKey("config", each.ConfigName)) ? { ...each, ConfigID: "" } : each,
    ),
  });
}

/**
 * Keeps two values whose change would replace tasks needlessly. The first is the count of forced updates. The second is
 * a bind mount from the Docker CLI, which never asks to create the directory.
 */
export function keepEquivalentValues(spec: ServiceSpec, present: ServiceSpec, isRunning: boolean): ServiceSpec {
  const pathsOf = ({ Source, Target }: Mount): string => `${Source}:${Target}`;
  const plain = new Set(
    present.TaskTemplate.ContainerSpec?.Mounts?.filter(({ BindOptions }) => !BindOptions?.CreateMountpoint).map(
      pathsOf,
    ),
  );
  const Mounts = (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).map((mount) => {
    if (!isRunning || !mount.BindOptions || !plain.has(pathsOf(mount))) return mount;
    const { CreateMountpoint: _, ...options } = mount.BindOptions;
    return { ...mount, BindOptions: Object.keys(options).length === 0 ? null : options };
  });
  const kept = withTemplate(withContainer(isRunning ? keepExpectedMembers(spec, present) : spec, { Mounts }), {
    ForceUpdate: present.TaskTemplate.ForceUpdate,
  });
  // A stored spec may also list the platform `unknown/unknown`, as Docker's do. If only that differs, its list is kept.
  const { Placement } = spec.TaskTemplate;
  const Platforms = present.TaskTemplate.Placement?.Platforms;
  const isSame = Platforms && platformsKey(present) === platformsKey(spec);
  return isSame ? withTemplate(kept, { Placement: { ...Placement, Platforms } }) : kept;
}

function platformsKey({ TaskTemplate }: ServiceSpec): string {
  const platforms = TaskTemplate.Placement?.Platforms?.filter(({ OS, Architecture }) => isPlatform(OS, Architecture));
  return (platforms ?? []).map(({ OS = "", Architecture = "" }) => `${OS}/${Architecture}`).join();
}

/**
 * This label describes the rest of a placement group, so that its first service chooses a node that suits them all. It
 * matters only until the service has run, so a change to it is no reason for an update.
 */
function keepExpectedMembers(spec: ServiceSpec, present: ServiceSpec): ServiceSpec {
  const text = present.Labels?.[expectedMembersLabel];
  if (text === spec.Labels?.[expectedMembersLabel]) return spec;
  return text === undefined
    ? withoutLabels(spec, [expectedMembersLabel])
    : { ...spec, Labels: { ...spec.Labels, [expectedMembersLabel]: text } };
}

export function withoutLabels(spec: ServiceSpec, labels: readonly string[]): ServiceSpec {
  return {
    ...spec,
    Labels: Object.fromEntries(Object.entries(spec.Labels ?? {}).filter(([name]) => !labels.includes(name))),
  };
}
