// `skep service exec`: runs a command in a task, on any node. Its defaults are those of `docker compose exec`.
import { segment } from "../../client.ts";
import { type CommandContext, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { type FlagValues } from "../../flags/flag.ts";
import { type Io } from "../../io.ts";
import { environment } from "./env.ts";
import { type NewExec, runExec } from "./exec-streams.ts";
import { commandFlags } from "./shared-flags.ts";

export const exec = verb({
  name: "exec",
  use: "[OPTIONS] SERVICE[.SLOT] COMMAND [ARG...]",
  about: "Execute a command in a running task of a service",
  examples: [
    { about: "Open a shell in a running task", command: "skep service exec shop_web sh" },
    { about: "Run a command in replica 2", command: "skep service exec shop_web.2 ls -l /run/secrets" },
  ],
  args: { min: 2 },
  offers: { names: ["service"] },
  stopAtArgument: true,
  flags: commandFlags,
  async run({ flags, args: [target = "", ...words], client, io }) {
    return execIn(target, await commandBody(flags, words, io), { client, io });
  },
});

/** Resolves with the command's exit code. */
export async function execIn(
  target: string,
  body: Awaited<ReturnType<typeof commandBody>> & { readonly Detach?: boolean },
  { client, io }: CommandContext,
): Promise<number> {
  const { terminal, env } = io;
  const { rows: h, columns: w } = terminal.size();
  const query = { h, w, by: env["SUDO_USER"] ?? env["USER"] };
  if (target === "") throw new CliError("the service name must not be empty");
  const created = await client.post<NewExec>(`/skep/v1/services/${segment(target)}/exec`, { body, query });
  return runExec({ ...created, hasInput: body.AttachStdin, hasTty: body.Tty }, { client, io });
}

export async function commandBody(flags: FlagValues<typeof commandFlags>, words: readonly string[], io: Io) {
  const { stdin, stdout } = io;
  const hasTty = flags["no-tty"] !== true && (flags.tty ?? (stdin.isTerminal && stdout.isTerminal));
  const hasInput = flags.interactive ?? (!hasTty || stdin.isTerminal);
  if (hasTty && hasInput && !stdin.isTerminal) throw new CliError("the input device is not a TTY");
  return {
    Cmd: execRequest(words),
    Env: await environment(flags.env ?? [], flags["env-file"] ?? [], io),
    User: flags.user,
    WorkingDir: flags.workdir,
    AttachStdin: hasInput,
    Tty: hasTty,
  };
}

function execRequest(words: readonly string[]): readonly string[] {
  const [first = "", ...rest] = words;
  if (first === "--") return rest;
  if (first.startsWith("-")) throw new CliError(`${first} is not a command: options go before the service name`, 125);
  return words;
}
