// Image names: the form that users type, and the one for the daemon.

/** Shortens `name:tag@sha256:…` to `name:tag`. A name with only a digest keeps it. */
export function familiarImage(image: string): string {
  const [, tagged] = /^(.*[^/:@]:[^/:@]+)@sha256:[0-9a-f]{64}$/.exec(image) ?? [];
  return shortName(tagged ?? image);
}

/** Shortens docker.io/library/nginx and library/nginx to nginx. */
function shortName(image: string): string {
  return image.replace(/^(?:(?:index\.)?docker\.io\/)?(?:library\/(?=[^/]+$))?/, "");
}

const pathPart = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
const domain =
  "(?:(?:[a-zA-Z0-9]|[a-zA-Z0-9][a-zA-Z0-9-]*[a-zA-Z0-9])(?:\\.(?:[a-zA-Z0-9]|[a-zA-Z0-9][a-zA-Z0-9-]*[a-zA-Z0-9]))*|\\[[a-fA-F0-9:]+\\])(?::\\d+)?";
const reference = new RegExp(
  `^(?:(${domain})/)?(${pathPart}(?:/${pathPart})*)(?::([\\w][\\w.-]{0,127}))?(?:@([A-Za-z][A-Za-z0-9]*(?:[-_+.][A-Za-z][A-Za-z0-9]*)*:[0-9a-fA-F]{32,}))?$`,
);

const nameCharactersMax = 255;

/**
 * Adds `:latest` if there is neither a tag nor a digest. Undefined: the text is not a reference, and the daemon will
 * validate it.
 */
export function taggedImage(image: string): string | undefined {
  const [matched, , name = "", tag, digest] = reference.exec(image) ?? [];
  if (matched === undefined || name.length > nameCharactersMax || /^[a-f0-9]{64}$/.test(image)) return undefined;
  return shortName(tag === undefined && digest === undefined ? `${image}:latest` : image);
}

export function hasDigest(image: string): boolean {
  return image.includes("@");
}
