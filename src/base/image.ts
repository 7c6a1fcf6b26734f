// Image references, `[domain/]path[:tag][@digest]`, in their short and their full form. The grammar is that of the
// Docker registry.

/** The parts of a reference. `domain` and `path` are always complete (`docker.io`, `library/nginx`). */
export interface ImageReference {
  readonly domain: string;
  readonly path: string;
  readonly tag: string | undefined;
  /** `sha256:…` */
  readonly digest: string | undefined;
}

/** The maximum number of characters in a repository's name, including the domain. */
const repositoryLengthMax = 255;
/**
 * The longest reference. It is checked before any regular expression runs.
 * @limit Services: characters in an image name
 */
const referenceLengthMax = 4096;

const defaultDomain = "docker.io";
const officialPrefix = "library/";

const domainLabel = "(?:[a-zA-Z0-9]|[a-zA-Z0-9][a-zA-Z0-9-]*[a-zA-Z0-9])";
const domainName = new RegExp(`^(?:${domainLabel}(?:\\.${domainLabel})*|\\[[a-fA-F0-9:]+\\])(?::[0-9]+)?$`);
const pathComponent = /^[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*$/;
const tagName = /^\w[\w.-]{0,127}$/;
const digestName = /^[A-Za-z][A-Za-z0-9]*(?:[-_+.][A-Za-z][A-Za-z0-9]*)*:[0-9a-fA-F]{32,}$/;
const bareId = /^[a-f0-9]{64}$/;

/** The parts of a reference as a user types it (`nginx`, `ghcr.io/a/b:1`); undefined when it is invalid. */
export function parseImage(reference: string): ImageReference | undefined {
  if (reference.length > referenceLengthMax || bareId.test(reference)) return undefined;
  const [beforeDigest, digest, extra] = reference.split("@") as [string, string?, string?];
  if (extra !== undefined) return undefined;
  if (digest !== undefined && !digestName.test(digest)) return undefined;
  const { name, tag } = splitTag(beforeDigest);
  if (tag !== undefined && !tagName.test(tag)) return undefined;
  const { domain, path } = splitDomain(name);
  if (!domainName.test(domain) || domain.length + 1 + path.length > repositoryLengthMax) return undefined;
  if (!path.split("/").every((component) => pathComponent.test(component))) return undefined;
  return { domain, path, tag, digest };
}

/** The short form that users type, without the default parts. */
export function familiarImage({ domain, path, tag, digest }: ImageReference): string {
  return withSuffix(familiarName(domain, path), tag, digest);
}

/** The one spelling of a name, as BuildKit has it: `docker.io/library/web:latest` → `web`. */
export function shortestImageName(name: string): string {
  const reference = parseImage(name);
  return reference ? familiarImage(reference).replace(/:latest$/, "") : name;
}

/** Removes the image's repository from the references and URLs in an error, so that a pattern cannot match its name. */
export function withoutRepository(image: string, error: string): string {
  const path = parseImage(image)?.path;
  if (path === undefined) return error;
  return ["/", ":", "@"].reduce((rest, end) => rest.replaceAll(`/${path}${end}`, end), error);
}

/** Splits off the tag. The tag follows the last colon. But if a slash comes after that colon, it belongs to a port. */
export function splitTag(text: string): { readonly name: string; readonly tag: string | undefined } {
  const colon = text.lastIndexOf(":");
  if (colon < 0 || text.includes("/", colon)) return { name: text, tag: undefined };
  return { name: text.slice(0, colon), tag: text.slice(colon + 1) };
}

/**
 * Splits off the registry. The first component is a domain if it cannot be a path: it has a dot, a port or a capital
 * letter, or is localhost.
 */
function splitDomain(name: string): { readonly domain: string; readonly path: string } {
  const slash = name.indexOf("/");
  const first = slash < 0 ? "" : name.slice(0, slash);
  const isDomain = /[.:[]/.test(first) || first === "localhost" || first !== first.toLowerCase();
  const isOtherRegistry = isDomain && first !== "index.docker.io";
  const domain = isOtherRegistry ? first : defaultDomain;
  const path = isDomain ? name.slice(slash + 1) : name;
  const isOfficial = domain === defaultDomain && !path.includes("/");
  return { domain, path: isOfficial ? officialPrefix + path : path };
}

function familiarName(domain: string, path: string): string {
  if (domain !== defaultDomain) return `${domain}/${path}`;
  const short = path.slice(officialPrefix.length);
  return path.startsWith(officialPrefix) && !short.includes("/") ? short : path;
}

function withSuffix(name: string, tag: string | undefined, digest: string | undefined): string {
  return name + (tag === undefined ? "" : `:${tag}`) + (digest === undefined ? "" : `@${digest}`);
}

/** Only SHA-256 names content here. */
export function isDigest(value: unknown): value is string {
  return typeof value === "string" && /^sha256:[0-9a-f]{64}$/.test(value);
}
