// Asks the registry and the nodes about the images of a stack, once for each image.
import { parseImage } from "../../../base/index.ts";
import type { DistributionInspect, RegistryLogin } from "../../../docker/index.ts";
import { type ImagePresence, type RegistryFault, registryFaultOf } from "../../../model/index.ts";
import type { CommandContext } from "../../command.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import { isRefusal, queryRegistry } from "../../registry/digest.ts";
import { implicitLogins, isShortLived, registryAuth } from "../../registry/login.ts";
import { withSlowNotice } from "../../slow-notice.ts";

export interface ImageFlags {
  /** `always`, `changed` or `never` */
  readonly "resolve-image"?: string | undefined;
  readonly "with-registry-auth"?: boolean | undefined;
  /** Even without that flag, a refused lookup is repeated with the login of `docker login`. */
  readonly usesDockerLogin?: boolean | undefined;
}

export interface FailedLookUp {
  readonly fault: RegistryFault;
  readonly reason: string;
}

export type LookUp = { readonly answer: DistributionInspect; readonly fault?: undefined } | FailedLookUp;

export class ImageSources {
  readonly #stack: string;
  readonly #sendsAuth: boolean;
  readonly #implicitLogin: ReturnType<typeof implicitLogins> | undefined;
  readonly #context: CommandContext;
  readonly #logins = new Map<string, Promise<string>>();
  readonly #lookUps = new Map<string, Promise<LookUp>>();
  readonly #needsLogin = new Map<string, Promise<boolean>>();
  readonly #presences = new Map<string, Promise<ImagePresence>>();

  constructor(stack: string, flags: ImageFlags, context: CommandContext) {
    this.#stack = stack;
    this.#sendsAuth = flags["with-registry-auth"] === true;
    this.#implicitLogin = flags.usesDockerLogin ? implicitLogins(context.io) : undefined;
    this.#context = context;
  }

  /** The X-Registry-Auth header. Secret. */
  async auth(image: string): Promise<string | undefined> {
    if (!this.#sendsAuth) return undefined;
    return this.#logins.getOrInsertComputed(image, () => registryAuth(image, this.#context.io));
  }

  lookUp(image: string): Promise<LookUp> {
    const { client, io } = this.#context;
    const ask = async (): Promise<LookUp> => {
      const first = await queryRegistry(image, await this.auth(image), client);
      const login = !this.#sendsAuth && isRefusal(image, first) ? await this.#implicitLogin?.(image) : undefined;
      const answer = login === undefined ? first : await queryRegistry(image, login, client);
      return answer instanceof CliError
        ? { fault: registryFaultOf(image, answer.message), reason: answer.message }
        : { answer };
    };
    return this.#lookUps.getOrInsertComputed(image, () => withSlowNotice(`the registry of ${image}`, ask(), io));
  }

  /** Whether the nodes can pull the image only with this deploy's login, which will soon expire. */
  async dependsOnJobToken(image: string, mayAskRegistry: boolean): Promise<boolean> {
    const { client, io } = this.#context;
    if (!isShortLived((await this.auth(image)) ?? "", io.env)) return false;
    return this.#needsLogin.getOrInsertComputed(image, async () => {
      // Without a login of its own, the lookup has what the nodes will have.
      const answer = mayAskRegistry ? await queryRegistry(image, undefined, client) : undefined;
      if (answer)
        return answer instanceof CliError && ["login", "unknown"].includes(registryFaultOf(image, answer.message));
      // The registry may not be asked. So the token is assumed to be needed, unless the swarm has a login for the
      // image.
      const logins = await client.get<readonly RegistryLogin[]>("/skep/v1/registries").catch(ignoreCliError);
      const { domain, path } = parseImage(image) ?? {};
      return !logins?.some(({ Registry }) => `${domain}/${path}/`.startsWith(`${Registry}/`));
    });
  }

  presence(image: string): Promise<ImagePresence> {
    return this.#presences.getOrInsertComputed(image, async () => {
      const answer = await this.#context.client
        .post<{ Presence: ImagePresence }>("/skep/v1/images/presence", {
          query: { stack: this.#stack },
          body: { Image: image },
        })
        .catch(ignoreCliError);
      return answer?.Presence ?? "unknown";
    });
  }
}
