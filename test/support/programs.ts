// How a test gets a program from the list in scripts/programs.mjs.

import { findProgram, programs } from "../../scripts/programs.mjs";

export const installCommand = "npm run programs";

/**
 * The title and options for a `test` or `describe` that runs these programs: `test(...needs(["tmux"], "title"), …)`.
 * Without a program, the test is skipped and its title names the program.
 */
export function needs(
  names: readonly string[],
  title: string,
  options: { readonly timeout?: number } = {},
): [string, { readonly skip?: boolean; readonly timeout?: number }] {
  const missing = names.filter((name) => !has(name));
  return missing.length === 0
    ? [title, options]
    : [`${title} (not installed: ${missing.join(", ")})`, { ...options, skip: true }];
}

/** Whether the program is installed. With `SKEP_REAL_HOSTS=required`, a no is an error. */
export function has(name: string): boolean {
  if (process.env["SKEP_REAL_HOSTS"] === "required") programPath(name);
  return find(name) !== undefined;
}

/** Throws if the program is not installed, so call this inside a test that `needs` the program. */
export function programPath(name: string): string {
  const path = find(name);
  const flag = programs[name]?.only ? ` -- --${programs[name].only}` : "";
  if (path === undefined) throw new Error(`${name} is not installed. Run: ${installCommand}${flag}`);
  return path;
}

function find(name: string): string | undefined {
  if (process.env["SKEP_BARE_TESTS"])
    throw new Error(`npm test may not need ${name}: list this file under "integration" in vitest.config.ts`);
  if (!Object.hasOwn(programs, name)) throw new Error(`add ${name} to the list in scripts/programs.mjs`);
  return findProgram(name);
}
