// The filter in lua/filters.lua responds where HAProxy would close the client's connection instead, which invites a
// retry. HAProxy does so when a task closes a connection without a response: before version 3 if the client's connection
// is reused or an upload is unfinished, and from version 3 if the task's connection is reused. No option changes that.

import { has } from "./syntax.ts";

/** Lines of a frontend. */
export const filterLines = [
  "filter lua.failures",
  `http-after-response set-var(txn.status) status unless ${has("status")}`,
];
