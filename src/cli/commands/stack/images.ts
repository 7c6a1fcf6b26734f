// Pins the images of a stack to their digests. The registry is asked once for each image.
import type { ServiceSpec } from "../../../docker/index.js";
import type { CommandContext } from "../../command.js";
import { withSlowNotice } from "../../slow-notice.js";
import { hasDigest, taggedImage } from "../images/names.js";
import { withResolvedImage } from "../service/registry.js";
import { registryAuth } from "../service/registry-login.js";
import { isLocalImage, loginRemedy, type UncheckedImage, uncheckedText } from "../service/unchecked-image.js";
import type { ServiceChange } from "./service-change.js";
import { imageOf, isJob, withContainer, withTemplate } from "./specs.js";

export interface ImageOptions {
  /** `always`, `changed` or `never` */
  readonly resolve: string;
  readonly sendsAuth: boolean;
}

export class Images {
  readonly #options: ImageOptions;
  readonly #context: CommandContext;
  readonly #resolved = new Map<string, Promise<ServiceSpec>>();
  /** By image: why its registry gave no answer. */
  readonly #failures = new Map<string, string>();
  readonly #logins = new Map<string, Promise<string>>();

  constructor(options: ImageOptions, parts: CommandContext) {
    this.#options = options;
    this.#context = parts;
  }

  /** The X-Registry-Auth header. Secret. */
  async auth(image: string): Promise<string | undefined> {
    if (this.#options.sendsAuth && !this.#logins.has(image))
      this.#logins.set(image, registryAuth(image, this.#context.world));
    return this.#logins.get(image);
  }

  /** Pins the digest. If the registry is silent, an unchanged image keeps its own, so an outage replaces no task. */
  async pin(spec: ServiceSpec, present: ServiceSpec | undefined): Promise<ServiceSpec> {
    const { resolve } = this.#options;
    const image = taggedImage(imageOf(spec)) ?? imageOf(spec);
    const had = present && (taggedImage(imageOf(present)) ?? imageOf(present));
    const kept = had !== undefined && hasDigest(had) && `${had}@`.startsWith(`${image}@`) ? present : undefined;
    const isChanged = kept === undefined && had !== image;
    const answer =
      resolve === "always" || (resolve === "changed" && isChanged) ? await this.#queryRegistry(image) : undefined;
    const source = answer && isAnswered(answer, image) ? answer : kept;
    const { Placement } = spec.TaskTemplate;
    const Platforms = Placement?.Platforms ?? source?.TaskTemplate.Placement?.Platforms ?? [];
    return withTemplate(withContainer(spec, { Image: source ? imageOf(source) : image }), {
      Placement: { ...Placement, Platforms },
    });
  }

  /** Call it after `pin`. Present if the service keeps its image only because the registry gave no answer. */
  async unchecked(spec: ServiceSpec, present: ServiceSpec | undefined): Promise<UncheckedImage | undefined> {
    const image = taggedImage(imageOf(spec)) ?? imageOf(spec);
    const reason = this.#failures.get(image);
    if (reason === undefined || present === undefined || this.#options.resolve !== "always") return undefined;
    const [had, digest] = (taggedImage(imageOf(present)) ?? "").split("@");
    if (had !== image) return undefined;
    return {
      image,
      reason,
      isLocal: digest === undefined && (await isLocalImage(image, reason, this.#context.client)),
    };
  }

  #queryRegistry(image: string): Promise<ServiceSpec> {
    const answer =
      this.#resolved.get(image) ??
      withSlowNotice(`the registry of ${image}`, this.#resolve(image), this.#context.world);
    this.#resolved.set(image, answer);
    return answer;
  }

  async #resolve(Image: string): Promise<ServiceSpec> {
    const bare = { Labels: {}, Mode: {}, TaskTemplate: { ForceUpdate: 0, ContainerSpec: { Image } } };
    const onFailure = (reason: string): unknown => this.#failures.set(Image, reason);
    return withResolvedImage(bare, { resolves: true, auth: await this.auth(Image), onFailure }, this.#context);
  }
}

function isAnswered(answer: ServiceSpec, image: string): boolean {
  return imageOf(answer) !== image || answer.TaskTemplate.Placement !== undefined;
}

/** Names the services that may still run an old image after the deploy. Undefined: there are none. */
export function uncheckedImagesError(changes: readonly ServiceChange[]): string | undefined {
  const lines = changes.flatMap((change) => {
    const { name, unchecked } = change;
    return unchecked && !unchecked.isLocal && !pullsTag(change) ? uncheckedText(name, unchecked) : [];
  });
  const remedy = `${loginRemedy} Or name the image with its digest. With --resolve-image changed, services keep their images.`;
  return lines.length === 0 ? undefined : [...lines, remedy].join("\n");
}

/** Whether the change pulls the image's tag. Each new task pulls its tag, unless the spec has a digest. */
function pullsTag({ action, spec, plan }: ServiceChange): boolean {
  if (action === "keep" || hasDigest(imageOf(spec))) return false;
  return action === "replace" || isJob(spec) || Boolean(plan.Rollout);
}
