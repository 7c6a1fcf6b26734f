// Prefixes a path with an API version that the engine accepts: the requested one, or the engine's own if that is older.

import { type ApiVersion, isBelow, splitVersion } from "../docker/index.ts";

export function enginePath(path: string, engineVersion: ApiVersion): string {
  const { version, rest } = splitVersion(path);
  return version !== undefined && isBelow(engineVersion, version) ? `/v${engineVersion}${rest}` : path;
}
