// HAProxy finds a mistake in a script only when a request reaches that line.

import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parseBuild } from "../../../../src/worker/sites/build.ts";
import { scriptsOf } from "../../../../src/worker/sites/scripts.ts";
import { needs, programPath } from "../../../support/programs.ts";

const scripts = globSync("src/**/*.lua");

test(...needs(["luacheck"], "luacheck finds nothing in the scripts"), () => {
  const flags = ["--no-color", "--quiet", "--std", "lua53"];
  const { stdout } = spawnSync(programPath("luacheck"), [...flags, ...scripts], { encoding: "utf8" });
  expect(stdout.trim()).toBe("Total: 0 warnings / 0 errors in 4 files");
});

test("the scripts read exactly the settings that they get", () => {
  const read = scripts.flatMap((path) => readFileSync(path, "utf8").match(/(?<=\bsettings\.)(?!lua\b)\w+/g) ?? []);
  const { files } = scriptsOf(parseBuild("HAProxy version 3.0.9 +LUA"), true, "unix@/hop.sock");
  expect(new Set(files["settings.lua"].join("").match(/\w+(?= = )/g))).toEqual(new Set(read));
});
