// The ways in which `docker stack deploy` reads a file differently. Skep imitates them only to name what a deploy
// changes in a stack of the Docker CLI.
import { itemsOf, mapChildren, scalarText, type Tree } from "./tree.ts";

/** Each text continues "'docker stack deploy' …", and ends with the way to keep the old value. */
export const quirkTexts = {
  dotenv: "does not read .env. To keep the values, remove their variables from .env",
  envFile:
    "treats quotes, comments and $ in an env_file as part of the value. To keep the values, write env_file: [{path: FILE, format: raw}]",
  emptyValue:
    "fills an empty variable from the shell. To keep the values, write the names without = and without a value",
  plainDefault: "does not expand variables nested in a default value. To keep the values, write them literally",
  number: "rewrites unquoted numbers, for example 1.10 to 1.1. To keep the values, write them in that rewritten form",
  command: "splits a command differently, and drops everything after #. To keep the arguments, write them as a list",
  ignoredKey:
    "ignores keys such as network_mode, tmpfs, privileged, restart: no and an empty entrypoint. To keep the service as it is, delete these keys",
  merge:
    "merges several files differently. To keep the values, deploy the single file that 'docker stack config' prints",
  portAddress: "publishes a port on all addresses. To keep that, delete the address",
  hostname:
    "does not set the hostname to the name that the health check calls. To keep the hostname, use localhost there",
  device:
    "does not resolve a volume's relative device path. A node that has the volume keeps that path until the volume is removed",
} as const;

export type Quirk = keyof typeof quirkTexts;
export const allQuirks = Object.keys(quirkTexts) as readonly Quirk[];

/** Without the keys that Skep applies, and that the Docker CLI accepts and drops. */
export function withoutIgnoredKeys(service: Tree): Tree {
  return mapChildren(service, (value, key) => (isIgnoredByDocker(key, value) ? undefined : value));
}

function isIgnoredByDocker(key: string, value: Tree): boolean {
  if (key === "restart") return scalarText(value) === "no";
  if (key === "entrypoint") return itemsOf(value).length === 0;
  return keysIgnoredByDocker.includes(key);
}

const keysIgnoredByDocker = [
  "container_name",
  "devices",
  "ipc",
  "links",
  "network_mode",
  "pid",
  "privileged",
  "security_opt",
  "shm_size",
  "tmpfs",
];

/** An unquoted YAML number as Go prints it. Any other text stays. */
export function stockNumber(typed: string): string {
  const digits = typed.replaceAll("_", "");
  if (/^0[0-7]+$/.test(digits)) return String(Number.parseInt(digits, 8));
  const isNumber = /^[-+\d.]/.test(typed) && Number.isFinite(Number(digits));
  return isNumber ? String(Number(digits)) : typed;
}
