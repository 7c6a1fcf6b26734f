import { expect, test } from "vitest";
import { bakeFile } from "../../../src/cli/images/bake.js";
import { convertStack, loadProject, Warnings } from "../../../src/compose/index.js";

async function convert(files: Record<string, string>, { env = {}, buildsAll = false } = {}) {
  const warnings = new Warnings();
  const read = async (path: string) => (path in files ? Buffer.from(files[path] ?? "") : undefined);
  const project = await loadProject({ name: "Shop", paths: [], workingFolder: "/src", env }, { read, warnings });
  return { ...(await convertStack(project, "Shop", buildsAll)), warnings: warnings.all };
}

async function bake(yaml: string, env = {}) {
  const stack = await convert({ "/src/compose.yaml": yaml }, { env });
  const targets = stack.builds.filter(({ isWanted }) => isWanted);
  const made = bakeFile({ stack: "Shop", platform: "linux/arm64", targets, all: stack.builds });
  return { ...made, json: JSON.parse(made.file), stack };
}

test("buildx gets the section with absolute folders, and expands no variable again", async () => {
  const { json, names } = await bake(
    "services:\n  web:\n    build: { context: app, target: run, args: { PRICE: $$5, FROM_ENV: null, UNSET: null } }",
    { FROM_ENV: "a$b" },
  );
  expect(names).toEqual(["web"]);
  expect(json.services.web.build).toEqual({
    context: "/src/app",
    dockerfile: "Dockerfile",
    target: "run",
    args: { PRICE: "$$5", FROM_ENV: "a$$b" },
    tags: ["skep.internal/shop/web:linux-arm64"],
    platforms: ["linux/arm64"],
  });
});

test("a build in an included project uses that project's folder", async () => {
  const { builds } = await convert({
    "/src/compose.yaml": "include: [api/compose.yaml]",
    "/src/api/compose.yaml":
      "services: { a: { build: . }, b: { build: { target: b } }, c: { build: 'https://git.test/c.git#main' } }",
  });
  expect(builds.map(({ section }) => section["context"])).toEqual([
    "/src/api",
    "/src/api",
    "https://git.test/c.git#main",
  ]);
});

test("services whose names buildx would confuse get targets of their own", async () => {
  const { json, names } = await bake(
    "services: { a.b: { build: one }, a_b: { build: two }, default: { build: three } }",
  );
  expect(names.map((name) => String(json.services[name].build.context)).sort()).toEqual([
    "/src/one",
    "/src/three",
    "/src/two",
  ]);
  expect(names.filter((name) => name.includes(".") || name === "default")).toEqual([]);
});

test("a build takes another service's build as a context, also if that service names an image", async () => {
  const { json, names } = await bake(
    "services: { base.1: { image: base, build: base }, web: { build: { additional_contexts: { base: 'service:base.1', docs: ../docs } } } }",
  );
  const { base, docs } = json.services.web.build.additional_contexts;
  expect([names, docs, json.services[base.replace("service:", "")].build.context]).toEqual([
    ["web"],
    "/docs",
    "/src/base",
  ]);
});

test("a build's secret reaches neither the file for buildx nor the swarm", async () => {
  const { file, env, json, stack } = await bake(
    "services: { web: { build: { secrets: [token, npmrc] } } }\nsecrets: { token: { environment: TOKEN }, npmrc: { file: .npmrc } }",
    { TOKEN: "hush" },
  );
  expect(file).not.toContain("hush");
  expect([env[json.secrets.token.environment], json.secrets.npmrc]).toEqual(["hush", { file: "/src/.npmrc" }]);
  expect([stack.payloads, stack.warnings]).toEqual([[], []]);
});

test.each([
  ["services: { web: { build: { dockerfil: x } } }", /compose.yaml:1.*build.dockerfil: unknown key.*dockerfile/],
  ["services: { web: { build: { secrets: [token] } } }", /undefined secret "token"/],
  [
    "services: { web: { build: { secrets: [t] } } }\nsecrets: { t: { environment: T } }",
    /variable T of the secret "t" is not set/,
  ],
  [
    "services: { web: { build: { secrets: [t] } } }\nsecrets: { t: { external: true } }",
    /cannot read the secret "t" from the swarm/,
  ],
])("a fault of the section is named before the build (%#)", async (yaml, fault) => {
  await expect(bake(yaml)).rejects.toThrow(fault);
});

test("a service that names an image is built only on request", async () => {
  const files = { "/src/compose.yaml": "services: { web: { image: web:1, build: { typo: 1 } } }" };
  const [plain, forced] = [await convert(files), await convert(files, { buildsAll: true })];
  expect([plain.builds[0]?.isWanted, plain.warnings]).toEqual([false, [expect.stringContaining("With --build")]]);
  expect([forced.builds[0]?.isWanted, forced.warnings]).toEqual([true, []]);
});
