// The short syntax of a published port, `[[IP:]PUBLISHED:]TARGET`, for `--publish` and for Compose files.

export const portMax = 65_535;

/** Reads from the right, because an IPv6 address has colons, too. An absent part is "". */
export function splitShortPort(text: string): {
  readonly ip: string;
  readonly published: string;
  readonly target: string;
} {
  const parts = text.split(":");
  const target = parts.pop() ?? "";
  const published = parts.pop() ?? "";
  return { ip: parts.join(":").replace(/^\[(.*)\]$/, "$1"), published, target };
}

/** `8080` or `8080-8082`; undefined for other text. */
export function portRange(text: string): { readonly first: number; readonly length: number } | undefined {
  const [, from, to = from] = /^(\d+)(?:-(\d+))?$/.exec(text) ?? [];
  const first = Number(from);
  const last = Number(to);
  return first <= last && last <= portMax ? { first, length: last - first + 1 } : undefined;
}
