// Collects the licence notices of everything in the built files, as one text for the package.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const packageDirectory = /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/;
const noticeName = /^(licen[cs]e|copying|notice|copyright)/i;

/** The directory of the package that a file belongs to. */
export function packageOf(path) {
  return packageDirectory.exec(path)?.[0];
}

/**
 * `inputs`: the files that the build read. `native`: packages whose compiled code is copied. That code contains the
 * packages in their `deps` or `vendor` directories, and those needed to compile it.
 */
export function noticesOf(root, inputs, native) {
  const compiled = native.flatMap((directory) => [
    directory,
    ...Object.keys(manifestOf(root, directory).dependencies ?? {}).map((name) => `node_modules/${name}`),
  ]);
  const bundled = inputs.map(packageOf).filter((directory) => directory !== undefined);
  const directories = [...new Set([...bundled, ...compiled])].sort((a, b) => a.localeCompare(b, "en"));
  // The same version of a package may be in several directories.
  const sections = new Set(directories.map((directory) => sectionOf(root, directory)));
  const intro = `Skep contains code of these ${sections.size} packages, each under its own licence.`;
  return `${[intro, ...sections].join(`\n\n${"=".repeat(80)}\n`)}\n`;
}

function sectionOf(root, directory) {
  const { name, version, license } = manifestOf(root, directory);
  const files = [
    ...noticeFiles(join(root, directory)),
    ...["deps", "vendor"].flatMap((each) => below(join(root, directory, each))),
  ];
  const texts =
    files.length > 0 ? files.map((file) => readFileSync(file, "utf8")) : licenceInReadme(join(root, directory));
  if (texts.length === 0) throw new Error(`${directory} has no licence text: find it before this package is bundled`);
  return [`${name} ${version} (${license})`, ...texts.map((text) => text.trim())].join("\n\n");
}

/** Some packages have the whole MIT licence at the end of their README. */
function licenceInReadme(directory) {
  const readme = join(directory, "README.md");
  const text = existsSync(readme) ? readFileSync(readme, "utf8") : "";
  return text.match(/^Copyright .*\s+Permission is hereby granted[\s\S]*?DEALINGS IN THE\s+SOFTWARE\./m) ?? [];
}

function manifestOf(root, directory) {
  return JSON.parse(readFileSync(join(root, directory, "package.json"), "utf8"));
}

function noticeFiles(directory) {
  return readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile() && noticeName.test(entry.name))
    .map(({ name }) => join(directory, name));
}

function below(directory) {
  if (!existsSync(directory)) return [];
  const directories = readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return [...noticeFiles(directory), ...directories.flatMap(({ name }) => below(join(directory, name)))];
}
