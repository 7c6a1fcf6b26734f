// Frequent commands of the built CLI load little code, because loading takes most of their time.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { loaders } from "../../../src/cli/commands/load.ts";

const listsChunks = `const compile = (source, parameters, options) => {
    console.log(path.basename(options.filename));
    return vm.compileFunction(source, parameters, options);
  };
  require("./bin/archive.js").loadArchive("dist/cli.js", { compilerFor: () => compile }).main(process.argv.slice(1));`;

/** The source files that a command has loaded by its first request. */
function modulesOf(line: string): readonly string[] {
  const env = { SKEP_HOST: "unix:///nonexistent/skep.sock", SKEP_ALLOW_ENGINE: "1" };
  const input = "{ name: shop, services: { web: { image: web } } }";
  const { stdout, stderr } = spawnSync(process.execPath, ["-e", listsChunks, ...line.split(" ")], {
    env,
    input,
    encoding: "utf8",
  });
  expect(stderr).toContain("/nonexistent/skep.sock");
  const chunks = stdout.split("\n").filter((name) => name !== "" && !name.startsWith("rolldown-runtime"));
  return chunks.flatMap((name) => JSON.parse(readFileSync(`dist/maps/cli.js/${name}.map`, "utf8")).sources as string[]);
}

test.each([
  ["service ls", 100],
  ["service logs web", 100],
  ["service exec web true", 100],
  ["stack ps shop", 120],
  ["compose -f - ps", 260],
  ["compose -f - exec web true", 260],
])("%s loads at most %i modules, and nothing of a deploy or of protobuf", (line, modulesMax) => {
  const modules = modulesOf(line);
  const unwanted = /\/src\/gen\/|\/deploy\/(apply\/|prepare\/|decide\/plan\.ts)|\/convert\/stack\.ts/;
  expect(modules.filter((path) => unwanted.test(path))).toEqual([]);
  expect(modules.length).toBeLessThanOrEqual(modulesMax);
});

test.each([
  ["compose -f - ps", /\/service\/(logs|exec)\.ts/],
  ["compose -f - exec web true", /\/service\/logs\.ts|\/gotemplate\//],
])("%s does not load other commands for their flags", (line, unwanted) => {
  expect(modulesOf(line).filter((path) => unwanted.test(path))).toEqual([]);
});

test.each([...loaders.keys()])("%s prints its help when it is loaded alone", (line) => {
  const args = ["bin/skep.js", ...line.split(" "), "--help"];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect([stderr, stdout]).toEqual(["", expect.stringContaining(`skep ${line}`)]);
});
