// Loads the commands that a command line needs. Loading all of them takes as long as starting Node.
//
// One import of a constant can pull in the generated protobuf code, so test/e2e/install/start.test.ts checks what the
// frequent commands load.
import type { Commands, Noun, Verb } from "../command.ts";

const only = (name: string, verb: Verb): Noun => ({ name, about: "", verbs: [verb] });

/**
 * Each command by its first word, and the frequent ones of the largest nouns also by their first two. `move` is left out,
 * because the migration plugs in only at index.ts.
 */
export const loaders = new Map<string, () => Promise<Noun | Verb>>([
  ["access", async () => (await import("./access/index.ts")).access],
  ["audit", async () => (await import("./audit.ts")).audit],
  ["backup", async () => (await import("./backups/index.ts")).backup],
  ["completion", async () => (await import("./completion.ts")).completion],
  ["compose", async () => (await import("./compose/index.ts")).compose],
  ["config", async () => (await import("./payload/index.ts")).config],
  ["daemon", async () => (await import("./daemon.ts")).daemon],
  ["doctor", async () => (await import("./doctor.ts")).doctor],
  ["image", async () => (await import("./images/index.ts")).image],
  ["info", async () => (await import("./system/info.ts")).info],
  ["job", async () => (await import("./jobs/index.ts")).job],
  ["network", async () => (await import("./network/index.ts")).network],
  ["node", async () => (await import("./node/index.ts")).node],
  ["notify", async () => (await import("./notify.ts")).notify],
  ["registry", async () => (await import("./registry/index.ts")).registry],
  ["secret", async () => (await import("./payload/index.ts")).secret],
  ["service", async () => (await import("./service/index.ts")).service],
  ["service exec", async () => only("service", (await import("./service/exec.ts")).exec)],
  ["service logs", async () => only("service", (await import("./service/logs.ts")).logs)],
  ["service ls", async () => only("service", (await import("./service/ls.ts")).ls)],
  ["service ps", async () => only("service", (await import("./service/ps.ts")).ps)],
  ["site", async () => (await import("./sites/index.ts")).site],
  ["stack", async () => (await import("./stack/index.ts")).stack],
  ["stack ls", async () => only("stack", (await import("./stack/lists.ts")).ls)],
  ["stack ps", async () => only("stack", (await import("./stack/lists.ts")).ps)],
  ["stack services", async () => only("stack", (await import("./stack/lists.ts")).services)],
  ["swarm", async () => (await import("./swarm/index.ts")).swarm],
  ["system", async () => (await import("./system/index.ts")).system],
  ["top", async () => (await import("./top.ts")).top],
  ["ui", async () => (await import("./ui.ts")).ui],
  ["version", async () => (await import("./system/version.ts")).version],
  ["volume", async () => (await import("./volumes/index.ts")).volume],
]);

export async function loadCommands([first = "", second = ""]: readonly string[]): Promise<Commands> {
  const command = await (loaders.get(`${first} ${second}`) ?? loaders.get(first))?.();
  if (command?.name !== first) return import("./index.ts");
  const none = { nouns: [], topVerbs: [], commonCommands: [] };
  return "verbs" in command ? { ...none, nouns: [command] } : { ...none, topVerbs: [command] };
}
