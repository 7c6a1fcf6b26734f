// Finds and runs the subcommand of a command line, and returns its exit code. Errors in the command line have docker's
// texts and codes.

import { nearest, plural } from "../base/index.ts";
import type { Client } from "./client.ts";
import type { Arity, Commands, HelpText, Noun, Verb } from "./command.ts";
import { complete } from "./completion/complete.ts";
import { chooseClient, savedHostUse } from "./context.ts";
import { CliError, FlagError, UnknownFlagError } from "./errors.ts";
import { list, text, toggle } from "./flags/basic.ts";
import type { FlagValues } from "./flags/flag.ts";
import { type ParseOptions, parseLine } from "./flags/parse.ts";
import { refuseUnknownToDaemon } from "./flags/since.ts";
import { commandsPage, helpPage, usageLine } from "./help.ts";
import { defaultHost, namedHost } from "./host.ts";
import type { Io } from "./io.ts";
import { requireSkep } from "./skep-only.ts";
import { didYouMean, dockerCommand, withNoun } from "./suggest.ts";
import { cliVersion } from "./version.ts";

const program = "skep";
const about = "A Docker Swarm-compatible orchestrator that runs Compose files on one host or many";

export const globalFlags = {
  context: text("Name of the Docker context to use (overrides SKEP_HOST, DOCKER_HOST and DOCKER_CONTEXT)", {
    short: "c",
  }),
  host: list("Daemon socket to connect to", { short: "H" }),
  tls: toggle("Use TLS; implied by --tlsverify"),
  tlscacert: text("Trust certs signed only by this CA", { offers: "files" }),
  tlscert: text("Path to TLS certificate file", { offers: "files" }),
  tlskey: text("Path to TLS key file", { offers: "files" }),
  tlsverify: toggle("Use TLS and verify the remote"),
  version: toggle("Print version information and quit", { short: "v" }),
};

/** Resolves with at least the command that these words name, or with all commands if they name none. */
type CommandLoader = (words: readonly string[]) => Promise<Commands>;

/** Returns the exit code of the whole command. Never throws: errors go to stderr. */
export async function runCommandLine(argv: readonly string[], io: Io, load: CommandLoader): Promise<number> {
  try {
    return await dispatch(argv, io, load);
  } catch (error) {
    return reportError(error, io);
  }
}

async function dispatch(argv: readonly string[], io: Io, load: CommandLoader): Promise<number> {
  const { values, args, help } = parseGlobal(argv);
  const [first, ...rest] = args;
  if (values.version === true) return print(io, `Skep version ${cliVersion}\n`);
  const commands = await load(args);
  const { nouns, topVerbs } = commands;
  if (first === undefined || (help && args.length === 0)) return print(io, topPage(commands, io));
  if (first === "__complete") return completeLine(rest, commands, io);
  if (first === "help") return dispatch([...rest, "--help"], io, load);
  const topVerb = findVerb(topVerbs, first);
  if (topVerb !== undefined) return runVerb(topVerb, [program, topVerb.name], rest, values, io);
  const noun = nouns.find(({ name }) => name === first);
  if (noun === undefined) {
    const suggestions = [...withNoun(first, nouns), ...nearest(first, commandNames([...nouns, ...topVerbs]))];
    throw unknownCommand(
      [program, first],
      [program],
      [didYouMean(suggestions), dockerCommand(first, resolveHost(values, io))],
    );
  }
  return runNoun(noun, rest, values, io).catch((error: unknown) => {
    throw error instanceof FlagError && noun.flagErrorCode ? new CliError(error.message, noun.flagErrorCode) : error;
  });
}

/** The hidden command for the shells' scripts. Flags such as `-H` count if the line contains them. */
async function completeLine(words: readonly string[], { nouns, topVerbs }: Commands, io: Io): Promise<number> {
  const silent = { ...io, stderr: { ...io.stderr, write: () => {} } };
  const client = (): Promise<Client> => chooseClient(parseGlobal(words).values, silent, { savedHost: "unless Skep" });
  await complete(words, { flags: globalFlags, nouns, verbs: topVerbs }, io, client);
  return 0;
}

type Globals = FlagValues<typeof globalFlags>;

function parseGlobal(argv: readonly string[]): ReturnType<typeof parseLine<typeof globalFlags>> {
  const page = { path: program, use: "[OPTIONS] COMMAND [ARG...]" };
  return withUsage(page, () => parseLine(globalFlags, argv, { stopAtArgument: true }));
}

async function runNoun(noun: Noun, argv: readonly string[], globals: Globals, io: Io): Promise<number> {
  const path = [program, noun.name];
  const refuseUnsupported = (use: string): void => {
    const instead = noun.alternatives?.get(use);
    if (instead) throw new CliError(`'${path.join(" ")} ${use}' is not supported. ${instead}.`);
  };
  const { values, args } = withUsage({ path: path.join(" "), use: "" }, () =>
    parseLine(noun.flags ?? {}, argv, { stopAtArgument: true, onUnknown: refuseUnsupported }),
  );
  const [first, ...rest] = values["version"] === true ? ["version", ...args] : args;
  if (first === undefined) return print(io, nounPage(noun, path.join(" ")));
  const found = findVerb(noun.verbs, first);
  if (found === undefined) {
    refuseUnsupported(first);
    const docker = dockerCommand(`${noun.name} ${first}`, resolveHost(globals, io));
    throw unknownCommand([...path, first], path, [didYouMean(nearest(first, commandNames(noun.verbs))), docker]);
  }
  // A command may lack a flag that its noun accepts in front of it.
  for (const flag of Object.keys(values)) if (!(flag in found.flags)) refuseUnsupported(`${found.name} --${flag}`);
  return runVerb(found, [...path, found.name], rest, globals, io, {
    values,
    onUnknown: (flag) => refuseUnsupported(`${found.name} ${flag}`),
  });
}

async function runVerb(
  verb: Verb,
  path: readonly string[],
  argv: readonly string[],
  globals: Globals,
  io: Io,
  { values, ...options }: ParseOptions & { readonly values?: object } = {},
): Promise<number> {
  if (verb.raw !== undefined) return verb.raw(argv, io);
  const page = {
    path: path.join(" "),
    use: verb.use,
    about: description(verb),
    examples: verb.examples,
    flags: verb.flags,
    aliases: aliasesOf(verb, path),
  };
  const help: HelpText = {
    get page() {
      return helpPage(page, io.stdout.columns);
    },
    usage: usageLine(page),
  };
  const line = withUsage(page, () =>
    parseLine(verb.flags, argv, { ...options, stopAtArgument: verb.stopAtArgument ?? false }),
  );
  if (line.help) return print(io, help.page);
  checkArity(verb.args, line.args.length, page);
  const command = path.slice(1).join(" ");
  const client = await chooseClient(globals, io, { savedHost: savedHostUse(command, verb) });
  // Some commands take a host as an argument. If it is given, the usual daemon is not used, and so is not checked.
  if (verb.hostArgumentAt === undefined || line.args.length <= verb.hostArgumentAt) {
    if (verb.anyEngine !== true) await requireSkep(client, io);
    await refuseUnknownToDaemon(command, Object.keys(line.values), client);
  } else if (globals.host !== undefined || globals.context !== undefined) {
    throw new CliError("conflicting options: cannot specify both a host argument and --host or --context");
  }
  return (await verb.run({ flags: { ...values, ...line.values }, args: line.args, io, client, help })) ?? 0;
}

function resolveHost({ host }: Globals, { env }: Io): string {
  return namedHost(host, env) ?? defaultHost;
}

function aliasesOf(verb: Verb, path: readonly string[]): readonly string[] {
  if (verb.helpAliases !== undefined) return verb.helpAliases;
  if (verb.aliases === undefined) return [];
  return [verb.name, ...verb.aliases].map((name) => [...path.slice(0, -1), name].join(" "));
}

function findVerb(verbs: readonly Verb[], name: string): Verb | undefined {
  return verbs.find((verb) => verb.name === name || verb.aliases?.includes(name));
}

function withUsage<T>(page: { readonly path: string; readonly use: string }, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    const similar = error instanceof UnknownFlagError ? nearest(error.flag, error.known) : [];
    const suggestions = didYouMean(similar.map((name) => `--${name}`));
    throw new FlagError(
      `${commandSummaries([error.message, suggestions])}\n\n${usageLine(page)}\n\nRun '${page.path} --help' for more information`,
    );
  }
}

function checkArity({ min, max }: Arity, given: number, page: { readonly path: string; readonly use: string }): void {
  if (given >= min && given <= (max ?? given)) return;

  const [why, verb] =
    max === 0
      ? ["accepts no arguments", "Run"]
      : max === undefined
        ? [`requires at least ${plural(min, "argument")}`, "See"]
        : max === min
          ? [`requires ${plural(min, "argument")}`, "Run"]
          : [`requires at least ${min} and at most ${plural(max, "argument")}`, "See"];
  const hint = `${verb} '${page.path} --help' for more information`;
  throw new CliError(`${program}: '${page.path}' ${why}\n\n${usageLine(page)}\n\n${hint}`);
}

function commandNames(commands: readonly (Noun | Verb)[]): readonly string[] {
  return commands.flatMap((command) => [command.name, ...("aliases" in command ? (command.aliases ?? []) : [])]);
}

function commandSummaries(lines: readonly string[]): string {
  return lines.filter((line) => line !== "").join("\n");
}

function unknownCommand(path: readonly string[], parent: readonly string[], hints: readonly string[]): CliError {
  const usage = parent.length === 1 ? "" : `Usage:  ${parent.join(" ")}\n\n`;
  return new CliError(
    `${commandSummaries([`${program}: unknown command: ${path.join(" ")}`, ...hints])}\n\n${usage}Run '${parent.join(" ")} --help' for more information`,
  );
}

function topPage({ nouns, topVerbs, commonCommands }: Commands, io: Io): string {
  return commandsPage(
    { path: program, about },
    [
      // Scripts that walk the help expect single-word commands below a title that ends in "Commands:".
      { title: "Common Commands (add --help for examples)", commands: commonCommands },
      { title: "Management Commands", commands: nouns.toSorted(byName) },
      { title: "Commands", commands: topVerbs.toSorted(byName) },
    ],
    globalFlags,
    io.stdout.columns,
  );
}

function nounPage(noun: Noun, path: string): string {
  return commandsPage(
    { path, about: description(noun) },
    [{ title: "Commands", commands: noun.verbs.toSorted(byName) }],
    noun.flags,
  );
}

function description({ about, details }: Noun | Verb): string {
  return details === undefined ? about : `${about}\n\n${details}`;
}

function byName(a: Noun | Verb, b: Noun | Verb): number {
  return a.name < b.name ? -1 : 1;
}

function print(io: Io, text: string): number {
  io.stdout.write(text);
  return 0;
}

/** Turns anything thrown into a readable text. A stack is printed only with SKEP_DEBUG. */
function reportError(error: unknown, io: Io): number {
  const message = error instanceof Error ? error.message : String(error);
  if (message !== "") io.stderr.write(`${message}\n`);
  if (io.env["SKEP_DEBUG"] === "1" && error instanceof Error) io.stderr.write(`${error.stack ?? ""}\n`);
  return error instanceof CliError ? error.exitCode : 1;
}
