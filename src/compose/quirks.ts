// The ways in which `docker stack deploy` reads a file differently. Skep imitates them only to name what a deploy
// changes in a stack of the stock CLI.
import { itemsOf, mapChildren, scalarText, type Tree } from "./tree.js";

/** Each text continues "'docker stack deploy' …", and ends with the way to keep the old value. */
export const quirkTexts = {
  dotenv: "does not read .env. To keep the values, take their variables out of .env",
  envFile:
    "takes quotes, comments and $ in an env_file as part of the value. To keep the values, write env_file: [{path: FILE, format: raw}]",
  emptyValue:
    "fills an empty variable from the shell. To keep the values, write the names without = and without a value",
  plainDefault: "expands nothing within the default of a variable. To keep the values, write them out",
  number: "rewrites numbers without quotes, as 1.10 to 1.1. To keep the values, write them as it did",
  command: "splits a command at other places, and drops all from # on. To keep the words, write them as a list",
  ignoredKey:
    "ignores keys such as network_mode, tmpfs, privileged, restart: no and an empty entrypoint. To keep the service as it is, delete these keys",
  merge:
    "merges several files differently. To keep the values, deploy the single file that 'docker stack config' prints",
  portAddress: "opens a port on all addresses. To keep that, delete the address",
  hostname: "does not make the name in a healthcheck the hostname. To keep the hostname, use localhost there",
  device: "leaves the device of a volume relative. A node that has the volume keeps that path until it is removed",
} as const;

export type Quirk = keyof typeof quirkTexts;
export const allQuirks = Object.keys(quirkTexts) as readonly Quirk[];

/** Without the keys that Skep applies, and that the stock CLI accepts and drops. */
export function withoutIgnoredKeys(service: Tree): Tree {
  return mapChildren(service, (value, key) => {
    const isDropped =
      keysIgnoredByStock.includes(key) ||
      (key === "restart" && scalarText(value) === "no") ||
      (key === "entrypoint" && itemsOf(value).length === 0);
    return isDropped ? undefined : value;
  });
}

const keysIgnoredByStock = [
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
