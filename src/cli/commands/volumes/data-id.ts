// Reads an argument that names a volume or a bind-mounted directory.
import { resolve } from "node:path";

/** Makes a relative path absolute, as a Compose file in the working directory does. */
export function dataIdOf(argument: string): string {
  return /^\.\.?(\/|$)/.test(argument) ? resolve(argument) : argument;
}
