import { expect, test } from "vitest";
import { answerWaitIn, checkingText, filledFolderText, sharedFolderText } from "../../src/scheduler/homes/waits.js";

test.each([
  [checkingText("its home node", "/srv/a for b"), "asking"],
  [checkingText("the nodes", "/srv/a for b"), "asking"],
  [filledFolderText("/srv/a for b", "h2"), "folder"],
  [sharedFolderText("/srv/a for b"), "folder"],
  ["the nodes are being asked for folder /srv/a for b", "asking"],
])("the wait %j is read back from its task", (text, cause) => {
  expect(answerWaitIn(`waiting for its data (${text})`)).toMatchObject({ cause, volume: "/srv/a for b" });
});
