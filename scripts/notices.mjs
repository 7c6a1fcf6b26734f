// Collects the licence notices of everything in the built files, as one text for the package.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const packageFolder = /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/;
const noticeName = /^(licen[cs]e|copying|notice|copyright)/i;

/** The folder of the package that a file belongs to. */
export function packageOf(path) {
  return packageFolder.exec(path)?.[0];
}

/**
 * `inputs`: the files that the build read. `native`: packages whose compiled code is copied. That code contains the
 * packages in their `deps` folders, and those needed to compile it.
 */
export function noticesOf(root, inputs, native) {
  const compiled = native.flatMap((folder) => [
    folder,
    ...Object.keys(manifestOf(root, folder).dependencies ?? {}).map((name) => `node_modules/${name}`),
  ]);
  const bundled = inputs.map(packageOf).filter((folder) => folder !== undefined);
  const folders = [...new Set([...bundled, ...compiled])].sort((a, b) => a.localeCompare(b, "en"));
  // The same version of a package may be in several folders.
  const sections = new Set(folders.map((folder) => sectionOf(root, folder)));
  const intro = `Skep contains code of these ${sections.size} packages, each under its own licence.`;
  return `${[intro, ...sections].join(`\n\n${"=".repeat(80)}\n`)}\n`;
}

function sectionOf(root, folder) {
  const { name, version, license } = manifestOf(root, folder);
  const files = [...noticeFiles(join(root, folder)), ...below(join(root, folder, "deps"))];
  const texts =
    files.length > 0 ? files.map((file) => readFileSync(file, "utf8")) : licenceInReadme(join(root, folder));
  if (texts.length === 0) throw new Error(`${folder} has no licence text: find it before this package is bundled`);
  return [`${name} ${version} (${license})`, ...texts.map((text) => text.trim())].join("\n\n");
}

/** Some packages have the whole MIT licence at the end of their README. */
function licenceInReadme(folder) {
  const readme = join(folder, "README.md");
  const text = existsSync(readme) ? readFileSync(readme, "utf8") : "";
  return text.match(/^Copyright .*\s+Permission is hereby granted[\s\S]*?DEALINGS IN THE\s+SOFTWARE\./m) ?? [];
}

function manifestOf(root, folder) {
  return JSON.parse(readFileSync(join(root, folder, "package.json"), "utf8"));
}

function noticeFiles(folder) {
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && noticeName.test(entry.name))
    .map(({ name }) => join(folder, name));
}

function below(folder) {
  if (!existsSync(folder)) return [];
  const folders = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return [...noticeFiles(folder), ...folders.flatMap(({ name }) => below(join(folder, name)))];
}
