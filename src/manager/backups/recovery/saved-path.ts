// Finds the path in a snapshot that a user means, or says why there is none.

import { escapeControls, listSome, SwarmError, shellQuote } from "../../../base/index.ts";
import { entriesNamed, type SavedName, typedPathOf } from "../../../model/index.ts";

const namesShownMax = 5;

/**
 * Returns the exact path. It reads each directory on the way.
 * `subject`: the snapshot, for messages.
 */
export async function findSavedPath(
  path: string,
  subject: string,
  entriesIn: (directory: string) => Promise<readonly SavedName[]>,
): Promise<string> {
  const names = path.split("/").filter(Boolean);
  const refusal = (text: string) => new SwarmError("NotFound", escapeControls(`${subject} ${text}`));
  let exact = "";
  for (const [at, name] of names.entries()) {
    const rest = names.slice(at + 1);
    const pathOf = (entry: string): string => joined(exact, entry);
    const typed = (entry: string): string => shellQuote(typedPathOf(joined(pathOf(entry), ...rest)));
    const found = entriesNamed(await entriesIn(exact), name);
    const [entry, other] = found;
    if (entry === undefined) throw notSaved(path, subject);
    if (other) {
      const choices = found.map((each) => typed(each.name));
      throw refusal(`has several names that look like "${name}": give one of ${listSome(choices, namesShownMax)}`);
    }
    if (rest.length > 0 && entry.type === "symlink") {
      // Only a container's mounts say where an absolute target lies.
      const isInside = !entry.target.startsWith("/") && !`${pathOf(entry.target)}/`.startsWith("../");
      const advice = isInside
        ? `give the path ${typed(entry.target)}`
        : "give the real path, in the volume that has it";
      throw refusal(
        `has "${typedPathOf(pathOf(name))}" as a symlink to "${entry.target}", and follows no symlink: ${advice}`,
      );
    }
    if (rest.length > 0 && entry.type !== "directory")
      throw refusal(`has "${typedPathOf(pathOf(name))}" as a file, not as a directory`);
    exact = pathOf(entry.name);
  }
  return exact;
}

/** Resolves `.` and `..`. A path that leaves the volume starts with `..`. */
function joined(...paths: readonly string[]): string {
  const names: string[] = [];
  for (const name of paths.join("/").split("/")) {
    if (name === ".." && names.length > 0 && names.at(-1) !== "..") names.pop();
    else if (name !== "" && name !== ".") names.push(name);
  }
  return names.join("/");
}

export function notSaved(path: string, subject: string): SwarmError {
  return new SwarmError(
    "NotFound",
    `${subject} has no "${escapeControls(path)}": ` +
      "give a path from the root of the volume, not of the container, or choose an older snapshot with --at",
  );
}
