// A command that is loaded separately behaves as it does among all commands.
import { expect, test } from "vitest";
import { nouns, topVerbs } from "../../src/cli/commands/index.ts";
import { loadCommands, loaders } from "../../src/cli/commands/load.ts";

const alone = [...nouns, ...topVerbs].filter(({ name }) => name !== "move");

test.each(alone)("$name is loaded without the others", async (command) => {
  const loaded = await loadCommands([command.name]);
  expect([...loaded.nouns, ...loaded.topVerbs]).toEqual([command]);
});

test.each([...loaders.keys()].filter((line) => line.includes(" ")))("%s has the same definition", async (line) => {
  const [first, second] = line.split(" ");
  const verbs = nouns.find(({ name }) => name === first)?.verbs.filter(({ name }) => name === second);
  expect((await loadCommands(line.split(" "))).nouns).toEqual([{ name: first, about: "", verbs }]);
});

test.each([[[]], [["servce", "ls"]], [["service ls"]], [["constructor"]], [["__complete", "service"]]])(
  "%j gets all commands, for help and suggestions",
  async (words) => {
    expect((await loadCommands(words)).nouns).toBe(nouns);
  },
);
