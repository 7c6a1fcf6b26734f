// The Lua scripts of one HAProxy process. They are the files in lua/ as they stand, and read their values from
// settings.lua.

import { program as filters } from "../../gen/lua/filters.ts";
import { program as readings } from "../../gen/lua/readings.ts";
import { program as signIn } from "../../gen/lua/sign-in.ts";
import { program as uploads } from "../../gen/lua/uploads.ts";
import { holdSeconds } from "../../model/index.ts";
import { type Build, hasFilter, relaysUploads } from "./build.ts";
import { reservedBytesOf } from "./limits.ts";
import { readingSettings } from "./rules/readings.ts";
import { signInSettings } from "./rules/sign-in.ts";

/** Returns the lines of the section `global` that load the scripts, and the lines of each file by its name. */
export function scriptsOf(build: Build, hasSignIn: boolean, hopSocket: string) {
  const loaded = {
    ...(hasFilter(build) && { "filters.lua": [filters] }),
    ...(relaysUploads(build) && { "uploads.lua": [uploads] }),
    ...(hasSignIn && { "sign-in.lua": [signIn] }),
  };
  const settings = {
    holdSeconds,
    reservedBytes: reservedBytesOf(hasSignIn),
    ...(hasSignIn && { hopSocket, ...signInSettings, ...readingSettings }),
  };
  // JSON's numbers and its strings of printable characters are also Lua's.
  const fields = Object.entries(settings).map(([name, value]) => `  ${name} = ${JSON.stringify(value)},`);
  const loads = Object.keys(loaded).map((name) => `lua-load-per-thread ${name}`);
  // Newer releases warn without this choice. It gives the scripts the same values as on the older ones.
  const conversion = build.version >= 302 && loads.length > 0 ? ["tune.lua.bool-sample-conversion pre-3.1-bug"] : [];
  return {
    loadLines: [...conversion, ...loads],
    files: {
      ...loaded,
      ...(hasSignIn && { "readings.lua": [readings] }),
      "settings.lua": ["return {", ...fields, "}"],
    },
  };
}
