// The commands that people and scripts repeat most. Each loads without the code of all other commands.

import type { Verb } from "../command.js";

export const frequentVerbs: ReadonlyMap<string, () => Promise<Verb>> = new Map([
  ["node ls", async () => (await import("./node/ls.js")).ls],
  ["service logs", async () => (await import("./service/logs.js")).logs],
  ["service ls", async () => (await import("./service/ls.js")).ls],
  ["service ps", async () => (await import("./service/ps.js")).ps],
]);
