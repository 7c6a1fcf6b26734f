// `skep compose exec`

import { escapeControls, listSome } from "../../../base/index.ts";
import { keyOf } from "../../deploy/decide/keys.ts";
import { findMembers } from "../../deploy/read/members.ts";
import { ignoreCliError, isNotFound } from "../../errors.ts";
import type { Io } from "../../io.ts";
import { commandBody, execIn } from "../service/exec.ts";
import { findContainers, notRunning } from "./containers.ts";
import type { ComposeCall, execFlags } from "./flags.ts";
import { findProject, loadWith, withoutWarnings, withValues } from "./project.ts";

export async function exec(call: ComposeCall<typeof execFlags>): Promise<number> {
  const { flags, client, io } = call;
  const [key = "", ...words] = call.args;
  const command = await bodyOf(call, words);
  const project = await findProject(call);
  // A bare `-e NAME` takes its value from the project's `.env`. With only a project name, no file has been read yet.
  const lookup =
    project.services || command.Env.every((entry) => entry.includes("="))
      ? undefined
      : await loadWith(
          { flags, io: withoutWarnings(io) },
          { chooseInputs: () => [] },
          async ({ reading }) => reading.lookup,
        ).catch(ignoreCliError);
  const body = {
    ...command,
    Env: withValues(command.Env, lookup ?? project.lookup),
    ...(flags.detach && { Detach: true, AttachStdin: false, Tty: false }),
  };
  const service = (await findMembers(project.name, client)).find(({ Spec }) => keyOf(Spec) === key);
  if (service === undefined) throw notRunning(key);
  return execIn(flags.index ? `${service.ID}.${flags.index}` : service.ID, body, call).catch(async (error: unknown) => {
    if (!isNotFound(error)) throw error;
    // As in Compose, a container of `run` stands in for a service that has none.
    const oneOff = (await findContainers(project, key, flags, client)).find((each) => each.service.OneOffOf);
    if (oneOff === undefined) throw notRunning(key, flags.index);
    return execIn(oneOff.service.ID, body, call);
  });
}

export async function bodyOf({ flags, io }: ComposeCall<Omit<typeof execFlags, "index">>, words: readonly string[]) {
  const own = { "env-file": flags["env-from-file"] ?? [], "no-tty": flags["no-tty"] ?? flags["no-TTY"] ?? false };
  // In Compose, -t only restates the default, so scripts pass it without a terminal.
  const tty = flags.tty !== false && io.stdin.isTerminal && io.stdout.isTerminal;
  const command = words.length === 0 || words[0] === "--" ? words : ["--", ...words];
  const body = await commandBody({ ...flags, ...own, tty }, command, io);
  const names = namesWithDotenvSyntax(
    body.Env.filter((entry) => !flags.env?.includes(entry) && !isFromShell(entry, io)),
  );
  if (names.length > 0)
    io.stderr.write(
      "WARNING: --env-from-file takes values literally, unlike Docker Compose: " +
        `remove the quotes, comments and trailing spaces of ${escapeControls(listSome(names, 3))}\n`,
    );
  return body;
}

function isFromShell(entry: string, { env }: Io): boolean {
  const [name = ""] = entry.split("=");
  return entry === `${name}=${env[name]}`;
}

/** The variables whose value Docker Compose would unquote or shorten. */
function namesWithDotenvSyntax(entries: readonly string[]): readonly string[] {
  // For example, `A="x"`, `A=x # note`, or a value with a trailing space.
  return entries.flatMap((entry) => /^([^=]+)=(?:["']|.*\s(?:#|$))/.exec(entry)?.[1] ?? []);
}
