// `skep compose exec`

import type { Service } from "../../../docker/index.js";
import type { Client } from "../../client.js";
import { keyOf } from "../../deploy/decide/keys.js";
import { listMembers } from "../../deploy/read/members.js";
import { CliError, isNotFound } from "../../errors.js";
import { commandBody, execIn } from "../service/exec.js";
import type { ComposeCall, execFlags } from "./flags.js";
import { findProject } from "./project.js";

export async function exec(call: ComposeCall<typeof execFlags>): Promise<number> {
  const [key = "", ...words] = call.args;
  const body = await bodyOf(call, words);
  const { ID } = await findService((await findProject(call)).name, key, call.client);
  return execIn(call.flags.index ? `${ID}.${call.flags.index}` : ID, body, call).catch((error: unknown) => {
    throw isNotFound(error) ? notRunning(key, call.flags.index) : error;
  });
}

export async function findService(project: string, key: string, client: Client): Promise<Service> {
  const service = (await listMembers(project, client)).find(({ Spec }) => keyOf(Spec) === key);
  if (service === undefined) throw notRunning(key);
  return service;
}

export function notRunning(key: string, index?: number): CliError {
  return new CliError(`service "${key}" is not running${index ? ` container #${index}` : ""}`);
}

export function bodyOf({ flags, io }: ComposeCall<Omit<typeof execFlags, "index">>, words: readonly string[]) {
  const own = { "env-file": flags["env-from-file"] ?? [], "no-tty": flags["no-tty"] ?? flags["no-TTY"] ?? false };
  // In Compose, -t only restates the default, so scripts pass it without a terminal.
  const tty = flags.tty !== false && io.stdin.isTerminal && io.stdout.isTerminal;
  return commandBody({ ...flags, ...own, tty }, words.length === 0 || words[0] === "--" ? words : ["--", ...words], io);
}
