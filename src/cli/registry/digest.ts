// Asks the registry for an image's digest, which replaces the tag in the spec.
import { type DistributionInspect, type ServiceSpec, withContainer, withTemplate } from "../../docker/index.ts";
import { isPlatform, registryFaultOf } from "../../model/index.ts";
import { type Client, segment } from "../client.ts";
import type { CommandContext } from "../command.ts";
import { CliError } from "../errors.ts";
import { hasDigest, taggedImage } from "./image-names.ts";

export interface RegistryOptions {
  readonly resolves: boolean;
  /** The value of X-Registry-Auth. */
  readonly auth: string | undefined;
  /** Called with the reason if the registry gives no answer. */
  readonly onFailure?: (reason: string) => void;
}

/**
 * The spec to send, with `:latest` if there is no tag. If the registry answers, the digest is added; if not, a warning
 * goes to stderr.
 */
export async function withResolvedImage(
  spec: ServiceSpec,
  { resolves, auth, onFailure }: RegistryOptions,
  { client, io }: CommandContext,
): Promise<ServiceSpec> {
  const given = spec.TaskTemplate.ContainerSpec?.Image ?? "";
  const image = taggedImage(given) ?? given;
  const tagged = withContainer(spec, { Image: image });
  if (!resolves) return tagged;
  const answer = await queryRegistry(image, auth, client);
  if (answer instanceof CliError) {
    onFailure?.(answer.message);
    io.stderr.write(`${unpinnedWarning(image)}\n`);
    return tagged;
  }
  return pinToDigest(tagged, image, answer);
}

export async function queryRegistry(
  image: string,
  auth: string | undefined,
  client: Client,
): Promise<DistributionInspect | CliError> {
  const headers = auth === undefined ? {} : { "X-Registry-Auth": auth };
  const path = `/distribution/${image.split("/").map(segment).join("/")}/json`;
  return client.get<DistributionInspect>(path, { headers }).catch((error: unknown) => {
    if (error instanceof CliError) return error;
    throw error;
  });
}

/** Whether the registry has responded with an error. Many call a private image unknown, so a login may change any such answer. */
export function isRefusal(image: string, answer: DistributionInspect | CliError): boolean {
  return answer instanceof CliError && registryFaultOf(image, answer.message) !== "silent";
}

export function pinToDigest(spec: ServiceSpec, image: string, answer: DistributionInspect): ServiceSpec {
  const digest = answer.Descriptor?.digest ?? "";
  const named = digest === "" || hasDigest(image) ? spec : withContainer(spec, { Image: `${image}@${digest}` });
  const platforms = (answer.Platforms ?? [])
    .filter(({ os, architecture }) => isPlatform(os, architecture))
    .map(({ architecture, os }) => ({
      // As in Docker's CLI, `arm` is left out, because engines report that architecture under names such as `armv7l`.
      ...(architecture.toLowerCase() === "arm" ? {} : { Architecture: architecture }),
      OS: os,
    }));
  if (platforms.length === 0) return named;
  return withTemplate(named, { Placement: { ...named.TaskTemplate.Placement, Platforms: platforms } });
}

export function unpinnedWarning(image: string): string {
  return (
    `image ${image} could not be accessed on a registry to record\n` +
    `its digest. Each node will access ${image} independently,\n` +
    "possibly leading to different nodes running different\nversions of the image.\n"
  );
}
