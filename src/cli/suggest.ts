// Suggests a command for one that Skep does not have: a subcommand without its noun, a typing error, or one of Docker's
// own commands.
import type { Noun } from "./command.ts";

/** Commands of docker 28 for things that Skep leaves to the engine. They work on Skep's socket. */
const dockerOnlyCommands = new Set([
  ...["attach", "build", "builder", "buildx", "checkpoint", "commit", "container", "context", "cp", "create"],
  ...["diff", "events", "exec", "export", "history", "image", "images", "import", "inspect", "kill", "load", "login"],
  ...["logout", "logs", "manifest", "pause", "plugin", "port", "ps", "pull", "push", "rename", "restart", "rm", "rmi"],
  ...["run", "save", "search", "start", "stats", "stop", "tag", "top", "trust", "unpause", "update", "wait"],
  ...["system df", "system events", "system prune"],
]);

/** `command` is without the program's name: `ps`, `system df`. */
export function dockerCommand(command: string, host: string): string {
  return dockerOnlyCommands.has(command) ? `Use the docker CLI: docker -H ${host} ${command}` : "";
}

/** `skep ps` may mean `skep node ps` or `skep service ps`. */
export function withNoun(verb: string, nouns: readonly Noun[]): readonly string[] {
  const found = nouns.filter(({ verbs }) => verbs.some(({ name }) => name === verb));
  return found.map(({ name }) => `${name} ${verb}`);
}

/** Uses commander's text, as the daemon's flags do. */
export function didYouMean(names: readonly string[]): string {
  if (names.length === 0) return "";
  return `(Did you mean ${names.length === 1 ? "" : "one of "}${names.toSorted().join(", ")}?)`;
}
