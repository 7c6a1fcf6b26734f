import { expect, test } from "vitest";
import { frequentVerbs } from "../../src/cli/commands/frequent.js";
import { nouns } from "../../src/cli/commands/index.js";

test.each([...frequentVerbs])("the shortcut to %s finds the verb that the help lists", async (command, load) => {
  const listed = nouns.flatMap((noun) => noun.verbs.filter((verb) => `${noun.name} ${verb.name}` === command));
  expect(listed).toEqual([await load()]);
});
