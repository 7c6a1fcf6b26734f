// The flags of `service logs` and `service exec` that other commands have too. Every `skep compose` command loads them,
// so they stay apart from the code of those two.

import { list, text, toggle } from "../../flags/basic.ts";
import { checkEnv } from "../../flags/checks.ts";

export const logFlags = {
  details: toggle("Show extra details provided to logs"),
  failed: toggle("Show the last log lines of tasks that failed in the past week"),
  follow: toggle("Follow log output", { short: "f" }),
  grep: list("Only show lines that contain this string (not a regular expression; repeat to match any of several)"),
  "ignore-case": toggle("Make --grep case-insensitive", { short: "i" }),
  "no-resolve": toggle("Do not map IDs to Names in output"),
  "no-task-ids": toggle("Do not include task IDs in output"),
  "no-trunc": toggle("Do not truncate output"),
  raw: toggle("Do not neatly format logs"),
  since: text('Show logs since timestamp (e.g. "2013-01-02T13:23:37Z") or relative (e.g. "42m" for 42 minutes)'),
  tail: text("Number of lines to show from the end of the logs", { short: "n", shown: '"all"' }),
  timestamps: toggle("Show timestamps", { short: "t" }),
  until: text('Show logs before a timestamp (e.g. "2013-01-02T13:23:37Z") or relative (e.g. "42m" for 42 minutes)'),
};

export const commandFlags = {
  env: list("Set environment variables", { short: "e" }, checkEnv),
  "env-file": list("Read in a file of environment variables", { offers: "files" }),
  interactive: toggle("Pass STDIN to the command (default true)", { short: "i" }),
  "no-tty": toggle("Do not allocate a pseudo-TTY", { short: "T" }),
  tty: toggle("Allocate a pseudo-TTY (default true in a terminal)", { short: "t" }),
  user: text('Username or UID (format: "<name|uid>[:<group|gid>]")', { short: "u" }),
  workdir: text("Working directory inside the container", { short: "w" }),
};
