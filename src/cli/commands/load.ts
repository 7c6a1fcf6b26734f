// Loads the commands that a command line needs. Loading all of them takes as long as starting Node.
//
// One import of a constant can pull in the generated protobuf code, so test/e2e/install/start.test.ts checks what the
// frequent commands load.
import type { Commands, Noun, Verb } from "../command.ts";

const only = (name: string, verb: Verb): Noun => ({ name, about: "", verbs: [verb] });

/** The most frequent commands, by their first one or two words. */
export const frequentCommands = new Map<string, () => Promise<Noun>>([
  ["compose", async () => (await import("./compose/index.ts")).compose],
  ["service", async () => (await import("./service/index.ts")).service],
  ["service exec", async () => only("service", (await import("./service/exec.ts")).exec)],
  ["service logs", async () => only("service", (await import("./service/logs.ts")).logs)],
  ["service ls", async () => only("service", (await import("./service/ls.ts")).ls)],
  ["service ps", async () => only("service", (await import("./service/ps.ts")).ps)],
  ["stack", async () => (await import("./stack/index.ts")).stack],
  ["stack ls", async () => only("stack", (await import("./stack/lists.ts")).ls)],
  ["stack ps", async () => only("stack", (await import("./stack/lists.ts")).ps)],
  ["stack services", async () => only("stack", (await import("./stack/lists.ts")).services)],
]);

export async function loadCommands([first = "", second = ""]: readonly string[]): Promise<Commands> {
  const noun = await (frequentCommands.get(`${first} ${second}`) ?? frequentCommands.get(first))?.();
  return noun?.name === first ? { nouns: [noun], topVerbs: [], commonCommands: [] } : import("./index.ts");
}
