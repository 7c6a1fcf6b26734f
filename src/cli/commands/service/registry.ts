// Asks the registry for an image's digest, which replaces the tag in the spec. Also finds the login for the registry.
import { authConfigOf, encodeAuthConfig, messageOf, registryServer } from "../../../base/index.js";
import type { AuthConfig, DistributionInspect, ServiceSpec } from "../../../docker/index.js";
import { type Client, segment } from "../../client.js";
import { CliError } from "../../errors.js";
import { fileFault, readTextFile } from "../../text-file.js";
import type { World } from "../../world.js";
import { hasDigest, taggedImage } from "../image.js";

export interface RegistryOptions {
  readonly resolves: boolean;
  /** The value of X-Registry-Auth. */
  readonly auth: string | undefined;
}

/**
 * The spec to send, with `:latest` if there is no tag. If the registry answers, the digest is added; if not, a warning
 * goes to stderr.
 */
export async function withResolvedImage(
  spec: ServiceSpec,
  { resolves, auth }: RegistryOptions,
  { client, world }: { readonly client: Client; readonly world: World },
): Promise<ServiceSpec> {
  const given = spec.TaskTemplate.ContainerSpec?.Image ?? "";
  const image = taggedImage(given) ?? given;
  const tagged = withImage(spec, image);
  if (!resolves) return tagged;
  const answer = await askRegistry(image, auth, client);
  if (answer === undefined) {
    world.stderr.write(`${unpinnedWarning(image)}\n`);
    return tagged;
  }
  return pinned(tagged, image, answer);
}

async function askRegistry(
  image: string,
  auth: string | undefined,
  client: Client,
): Promise<DistributionInspect | undefined> {
  try {
    const headers = auth === undefined ? {} : { "X-Registry-Auth": auth };
    const path = `/distribution/${image.split("/").map(segment).join("/")}/json`;
    return await client.get<DistributionInspect>(path, { headers });
  } catch (error) {
    if (error instanceof CliError) return undefined;
    throw error;
  }
}

function pinned(spec: ServiceSpec, image: string, answer: DistributionInspect): ServiceSpec {
  const digest = answer.Descriptor?.digest ?? "";
  const named = digest === "" || hasDigest(image) ? spec : withImage(spec, `${image}@${digest}`);
  const platforms = (answer.Platforms ?? []).map(({ architecture, os }) => ({
    ...(architecture.toLowerCase() === "arm" ? {} : { Architecture: architecture }),
    OS: os,
  }));
  if (platforms.length === 0) return named;
  const template = named.TaskTemplate;
  return { ...named, TaskTemplate: { ...template, Placement: { ...template.Placement, Platforms: platforms } } };
}

function withImage(spec: ServiceSpec, image: string): ServiceSpec {
  const template = spec.TaskTemplate;
  return { ...spec, TaskTemplate: { ...template, ContainerSpec: { ...template.ContainerSpec, Image: image } } };
}

function unpinnedWarning(image: string): string {
  return (
    `image ${image} could not be accessed on a registry to record\n` +
    `its digest. Each node will access ${image} independently,\n` +
    "possibly leading to different nodes running different\nversions of the image.\n"
  );
}

/** The login that `docker login` stored for the image's registry; `{}` if there is none. */
export async function registryAuth(image: string, world: World): Promise<string> {
  const [first = "", ...rest] = image.split("/");
  const registry = registryServer(rest.length > 0 && /[.:]|^localhost$/.test(first) ? first : "docker.io");
  const folder = world.env["DOCKER_CONFIG"] || `${world.env["HOME"] ?? ""}/.docker`;
  const config = await readConfig(`${folder}/config.json`, world);
  const helper = config.credHelpers?.[registry] ?? config.credsStore;
  return encodeAuthConfig(
    helper ? await loginFrom(helper, registry, world) : loginOf(config.auths?.[registry], registry),
  );
}

async function loginFrom(helper: string, registry: string, world: World): Promise<AuthConfig> {
  try {
    const credentials = await world.askCredentialHelper(helper, registry);
    return credentials ? authConfigOf(credentials, registry) : {};
  } catch (error) {
    world.stderr.write(`WARNING: ${messageOf(error)}; no login is sent for ${registry}\n`);
    return {};
  }
}

interface DockerConfig {
  readonly auths?: Readonly<Record<string, AuthConfig>>;
  readonly credsStore?: string;
  readonly credHelpers?: Readonly<Record<string, string>>;
}

/** Without the file there is no login. If the file cannot be read, the user is told that no login is sent. */
async function readConfig(file: string, world: World): Promise<DockerConfig> {
  try {
    return JSON.parse(await readTextFile(file, world)) as DockerConfig;
  } catch (error) {
    const isAbsent = error instanceof Error && "code" in error && error.code === "ENOENT";
    // The parser's error quotes the text, which contains passwords.
    const why = error instanceof SyntaxError ? `${file} is not valid JSON` : fileFault(file, error);
    if (!isAbsent) world.stderr.write(`WARNING: Error loading config file: ${why}; no login is sent\n`);
    return {};
  }
}

function loginOf(stored: AuthConfig | undefined, registry: string): AuthConfig {
  if (stored === undefined) return {};
  const [username = "", ...password] = Buffer.from(stored.auth ?? "", "base64")
    .toString("utf8")
    .split(":");
  const login = stored.auth === undefined ? {} : { username, password: password.join(":") };
  const { identitytoken, registrytoken } = stored;
  return {
    ...login,
    ...(identitytoken === undefined ? {} : { identitytoken }),
    ...(registrytoken === undefined ? {} : { registrytoken }),
    serveraddress: registry,
  };
}
