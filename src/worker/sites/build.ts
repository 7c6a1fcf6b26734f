// Parses the output of `haproxy -vv`, and tells which features and known bugs the host's HAProxy has.

export interface Build {
  /** 206 for HAProxy 2.6.12. */
  readonly version: number;
  /** 12 for HAProxy 2.6.12. */
  readonly patch: number;
  readonly hasLua: boolean;
  /** The features that have failed host/trial.ts with this program. */
  readonly failed?: readonly Feature[];
}

/** The parts of the configuration that rely on undocumented behaviour. Each has a safe fallback. */
export type Feature = "filter" | "reuse" | "retry" | "grpc";

/** Whether the feature may be used, because it has not failed its trial. */
export function holds({ failed = [] }: Build, feature: Feature): boolean {
  return !failed.includes(feature);
}

/** Parses the output of `haproxy -vv`. Returns undefined if it has no version. */
export function parseBuild(output: string): Build | undefined {
  const [, major, minor, patch = 0] = /version (\d+)\.(\d+)(?:\.(\d+))?/.exec(output) ?? [];
  if (major === undefined) return undefined;
  return { version: Number(major) * 100 + Number(minor), patch: Number(patch), hasLua: output.includes("+LUA") };
}

/** Lua filters came with version 2.5. */
export function hasFilter(build: Build): boolean {
  return build.hasLua && build.version >= 205 && holds(build, "filter");
}

/** Whether the build runs reuse.ts. Without the filter, a request that fails on a reused connection gets no response. */
export function reusesConnections(build: Build): boolean {
  return hasFilter(build) && holds(build, "reuse");
}

/** Whether the build runs retries.ts. */
export function canRetry(build: Build): boolean {
  return reusesConnections(build) && holds(build, "retry");
}

/**
 * Whether the release is known to reset the HTTP/2 stream of a truncated response, as of HAProxy's commit b70921f2c.
 * Some builds of 2.8 to 3.1 have a backport, but the workaround in downloads.ts is correct for those too.
 */
export function resetsTruncatedStreams({ version, patch }: Build): boolean {
  return version >= 302 || (version === 300 && patch >= 9);
}

/**
 * Whether the build runs uploads.ts in place of the filter. That needs 2.4.27 or later, which omits the 502 only on a
 * reused server connection, and the hop has none. Lower versions omit it on every reused client connection.
 */
export function relaysUploads({ version, patch, hasLua }: Build): boolean {
  return hasLua && version === 204 && patch >= 27;
}

/** Whether the build needs the rules in unfiltered.ts. */
export function lacksNeededFilter(build: Build): boolean {
  return !hasFilter(build) && !resetsTruncatedStreams(build);
}

/** Whether only clients that offer nothing else, such as gRPC's, should get HTTP/2. */
export function avoidsHttp2(build: Build): boolean {
  const { version, patch } = build;
  const dropsBodyAfterInterimResponse = (version === 209 && patch < 8) || (version === 300 && patch === 0);
  return lacksNeededFilter(build) || dropsBodyAfterInterimResponse;
}

/** Whether the build holds back a client's messages while only the response of its stream has a data filter. */
export function stallsDuplexStreams({ version }: Build): boolean {
  return version >= 208;
}

/**
 * Zero-copy forwarding came with version 2.9. If a response ends before its upload, HAProxy can stop reading the rest,
 * which blocks the client's whole HTTP/2 connection. Early releases could also hang a response.
 */
export function hasUnsafeZeroCopy({ version }: Build): boolean {
  return version >= 209;
}

/** Otherwise HAProxy copies a whole buffer for each request that it may repeat, which is a sixth of the request's cost. */
export function hasSmallBuffers({ version }: Build): boolean {
  return version >= 304;
}

/** Whether the build has `option http-drop-request-trailers`. */
export function dropsTrailers({ version }: Build): boolean {
  return version >= 302;
}
