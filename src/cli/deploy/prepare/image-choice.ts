// Decides which image each service of a stack gets: the digest that the registry has now, or the service's present image.
import { isStoredImage, parseImage } from "../../../base/index.ts";
import type { PullPolicy, StackService } from "../../../compose/index.ts";
import { imageOf, isJob, type ServiceSpec, withContainer, withTemplate } from "../../../docker/index.ts";
import { pullLabel, pullPolicyOf } from "../../../model/index.ts";
import type { CommandContext } from "../../command.ts";
import { pinToDigest, unpinnedWarning } from "../../registry/digest.ts";
import { hasDigest, taggedImage } from "../../registry/image-names.ts";
import { isLocalImage, lookupFix, reasonText, type UncheckedImage } from "../../registry/unchecked-image.ts";
import { type FailedLookUp, type ImageFlags, ImageSources, type LookUp } from "./image-sources.ts";

export interface ChosenImage {
  readonly spec: ServiceSpec;
  /** Present if the service keeps its image only because the registry gave no answer. */
  readonly unchecked?: UncheckedImage | undefined;
  /** Present if no node can get the image: why. */
  readonly missingImage?: string | undefined;
}

export class Images {
  /** Undefined: the flag is not given. */
  readonly #resolve: string | undefined;
  readonly #context: CommandContext;
  readonly #sources: ImageSources;
  readonly #warned = new Set<string>();

  constructor(stack: string, flags: ImageFlags, parts: CommandContext) {
    this.#resolve = flags["resolve-image"];
    this.#context = parts;
    this.#sources = new ImageSources(stack, flags, parts);
  }

  /** The X-Registry-Auth header. Secret. */
  auth(image: string): Promise<string | undefined> {
    return this.#sources.auth(image);
  }

  /**
   * Pins the image to a digest. If the registry does not respond, an unchanged tag keeps its digest, so an outage
   * replaces no task. `owner` is the spec whose digest is kept: usually the service's present one or, for a `pre_start`
   * step, that of the service whose image it shares.
   */
  async choose(
    { spec, pullPolicy }: StackService,
    present: ServiceSpec | undefined,
    owner: ServiceSpec | undefined,
  ): Promise<ChosenImage> {
    const image = taggedImageOf(spec);
    // A stored image was built for the stack and is held by the managers, so no pull policy applies to it.
    const policy = isStoredImage(image) ? undefined : effectivePolicy(pullPolicy, this.#resolve);
    const same = owner && namesImage(owner, image) ? owner : undefined;
    const found = (await this.#looksUp(image, policy, same)) ? await this.#sources.lookUp(image) : undefined;
    const kept = same && hasDigest(imageOf(same)) ? same : undefined;
    const tagged = withContainer(spec, { Image: image });
    const source = found && !found.fault ? pinToDigest(tagged, image, found.answer) : (kept ?? tagged);
    const { Placement } = spec.TaskTemplate;
    const Platforms = Placement?.Platforms ?? source.TaskTemplate.Placement?.Platforms ?? [];
    const pinned = withTemplate(withContainer(spec, { Image: imageOf(source) }), {
      Placement: { ...Placement, Platforms },
    });
    const hasTasks = spec.Mode.Replicated?.Replicas !== 0;
    const missingImage = hasTasks && !kept ? await this.#whyMissing(image, policy, found) : undefined;
    if (found?.fault && missingImage === undefined) this.#warn(image, found);
    if (policy?.kind !== "never" && !found?.fault) await this.#warnOfJobToken(image);
    return {
      spec: withPullLabel(pinned, policy, present, this.#context.io.now()),
      unchecked: found?.fault && (await this.#unchecked(image, found.reason, present)),
      missingImage,
    };
  }

  /** Whether to ask the registry for the tag's digest. `same`: the present spec, if it names this image. */
  async #looksUp(image: string, policy: PullPolicy | undefined, same: ServiceSpec | undefined): Promise<boolean> {
    if (this.#resolve === "never" || policy?.kind === "never" || (same && this.#resolve === "changed")) return false;
    if (policy?.kind !== "missing") return true;
    if (policy.refreshMs === undefined) return !same && (await this.#sources.presence(image)) !== "present";
    // A policy such as `daily` has a period. The label then holds `missing` and the time since which the digest is
    // used.
    const sinceMs = Date.parse(same?.Labels?.[pullLabel]?.split(" ")[1] ?? "");
    return Number.isNaN(sinceMs) || Math.abs(this.#context.io.now() - sinceMs) >= policy.refreshMs;
  }

  async #whyMissing(image: string, policy: PullPolicy | undefined, found: LookUp | undefined) {
    const isRefused = policy?.kind === "never" || found?.fault === "unknown";
    if (!isRefused || isStoredImage(image) || (await this.#sources.presence(image)) !== "absent") return undefined;
    return found?.fault
      ? `the registry does not know the image ${image}, and no node has it (${reasonText(found.reason)})`
      : `no node has the image ${image}, and pull_policy: never forbids a pull`;
  }

  /** Prints Docker's warning, and then the cause that Docker leaves out. */
  #warn(image: string, { fault, reason }: FailedLookUp): void {
    if (this.#warned.has(image)) return;
    this.#warned.add(image);
    const cause = {
      unknown: `does not know ${image}`,
      login: `needs a login for ${image}, or has no such repository`,
      limit: `has rate-limited the lookup of ${image}`,
      silent: `returned no digest for ${image}`,
    }[fault];
    const remedy = fault === "login" || fault === "limit" ? `${lookupFix({ image, reason })}\n` : "";
    this.#context.io.stderr.write(`${unpinnedWarning(image)}The registry ${cause}: ${reasonText(reason)}\n${remedy}\n`);
  }

  async #warnOfJobToken(image: string): Promise<void> {
    const registry = parseImage(image)?.domain ?? "";
    if (!(await this.#sources.dependsOnJobToken(image, this.#resolve !== "never")) || this.#warned.has(registry))
      return;
    this.#warned.add(registry);
    this.#context.io.stderr.write(
      `WARNING: the only login for ${image} is a short-lived token. Once it expires, no other node can pull the image ` +
        `to replace a lost task. Have an admin run 'skep registry login ${registry}' with a long-lived token.\n`,
    );
  }

  /** Describes a failed lookup of the tag that the service runs already, which may hide a newer image. */
  async #unchecked(
    image: string,
    reason: string,
    present: ServiceSpec | undefined,
  ): Promise<UncheckedImage | undefined> {
    if (present === undefined || this.#resolve === "changed") return undefined;
    const [had, digest] = taggedImageOf(present).split("@");
    if (had !== image) return undefined;
    return {
      image,
      reason,
      isLocal: digest === undefined && (await isLocalImage(image, reason, this.#context.client)),
    };
  }
}

/** `--resolve-image always` overrides the file, as `--pull always` does in Compose. */
export function effectivePolicy(policy: PullPolicy | undefined, resolve: string | undefined): PullPolicy | undefined {
  return resolve === "always" ? undefined : policy;
}

export function taggedImageOf(spec: ServiceSpec): string {
  return taggedImage(imageOf(spec)) ?? imageOf(spec);
}

/** Whether the spec has this image, with or without a digest that a deploy has added. */
export function namesImage(spec: ServiceSpec, image: string): boolean {
  return `${taggedImageOf(spec)}@`.startsWith(`${image}@`);
}

/** Tells the nodes the policy. The label alone is no reason for an update, unless the nodes would then act differently. */
function withPullLabel(
  spec: ServiceSpec,
  policy: PullPolicy | undefined,
  present: ServiceSpec | undefined,
  nowMs: number,
): ServiceSpec {
  const image = imageOf(spec);
  const before = pullPolicyOf(present?.Labels, image);
  const after = policy?.kind === "always" ? undefined : policy?.kind;
  const actsAlike = before === after || (hasDigest(image) && before !== "never" && after !== "never");
  // A job keeps its old label even if the policy differs, because any update would run it again.
  const stays = present !== undefined && taggedImageOf(present) === image && (actsAlike || isJob(spec));
  const isTimed = policy?.kind === "missing" && policy.refreshMs !== undefined;
  const value = stays ? present.Labels?.[pullLabel] : isTimed ? `missing ${new Date(nowMs).toISOString()}` : after;
  return value === undefined ? spec : { ...spec, Labels: { ...spec.Labels, [pullLabel]: value } };
}
