// What the host's build of HAProxy can do.

export interface Build {
  /** 206 for HAProxy 2.6.12. */
  readonly version: number;
  /** 12 for HAProxy 2.6.12. */
  readonly patch: number;
  readonly hasLua: boolean;
}

/** Parses the output of `haproxy -vv`. Returns undefined if it has no version. */
export function parseBuild(output: string): Build | undefined {
  const [, major, minor, patch = 0] = /version (\d+)\.(\d+)(?:\.(\d+))?/.exec(output) ?? [];
  if (major === undefined) return undefined;
  return { version: Number(major) * 100 + Number(minor), patch: Number(patch), hasLua: output.includes("+LUA") };
}

/** Lua filters came with version 2.5. */
export function hasFilter({ version, hasLua }: Build): boolean {
  return hasLua && version >= 205;
}

/**
 * Whether the release is known to reset the HTTP/2 stream of a truncated response, as of HAProxy's commit b70921f2c.
 * Some builds of 2.8 to 3.1 have a backport, but the workaround in downloads.ts is correct for those too.
 */
export function resetsTruncatedStreams({ version, patch }: Build): boolean {
  return version >= 302 || (version === 300 && patch >= 9);
}
