// Defines a subcommand: its help texts, flags and arguments, and the function that runs it.
import type { Client } from "./client.ts";
import type { CompletionSource, FlagTable, FlagValues } from "./flags/flag.ts";
import type { Io } from "./io.ts";

export interface Arity {
  readonly min: number;
  /** Undefined: any number. */
  readonly max?: number;
}

export interface CommandContext {
  readonly io: Io;
  /** The daemon is known to be Skep, unless the subcommand works with any engine. */
  readonly client: Client;
}

/** The input of a running subcommand. */
export interface Invocation<F extends FlagTable> extends CommandContext {
  readonly flags: FlagValues<F>;
  readonly args: readonly string[];
  readonly help: HelpText;
}

export interface HelpText {
  readonly page: string;
  readonly usage: string;
}

export interface Example {
  readonly about: string;
  /** A complete command line, starting with `skep`. */
  readonly command: string;
}

export interface Verb {
  readonly name: string;
  readonly aliases?: readonly string[];
  /** The text after the subcommand's name in its usage line. */
  readonly use: string;
  readonly about: string;
  /** Follows `about` on the command's own help page. It is not wrapped. */
  readonly details?: string;
  readonly examples?: readonly Example[];
  readonly args: Arity;
  /** For tab completion of its arguments. */
  readonly offers?: CompletionSource;
  /** Replaces `offers` from the second argument on. */
  readonly laterOffers?: CompletionSource;
  readonly flags: FlagTable;
  readonly stopAtArgument?: boolean;
  /** All spellings of a subcommand that exists in two places, for the help. */
  readonly helpAliases?: readonly string[];
  /** Works with a plain Docker Engine too. */
  readonly anyEngine?: boolean;
  /** If the subcommand gets an argument at this index, it works on that host, and the client need not reach a daemon. */
  readonly hostArgumentAt?: number;
  /** The subcommand gets the command line unchanged, without flags, help or client. */
  readonly raw?: (argv: readonly string[], io: Io) => Promise<number>;
  /** The flags of a `raw` subcommand, for tab completion. */
  readonly rawFlags?: (io: Io) => Promise<FlagTable>;
  run(invocation: Invocation<FlagTable>): Promise<number | undefined>;
}

export interface Noun {
  readonly name: string;
  readonly about: string;
  /** Follows `about` on the command's own help page. It is not wrapped. */
  readonly details?: string;
  readonly verbs: readonly Verb[];
  /**
   * Flags that come before the subcommand, which gets them with its own. `--version` stands for the subcommand
   * `version`.
   */
  readonly flags?: FlagTable;
  /** The exit code for an invalid flag. Absent: 125, as in Docker. */
  readonly flagErrorCode?: number;
  /** What to use in place of an unsupported `VERB`, `--FLAG` or `VERB --FLAG`. */
  readonly alternatives?: ReadonlyMap<string, string>;
}

export interface Commands {
  readonly nouns: readonly Noun[];
  readonly topVerbs: readonly Verb[];
  readonly commonCommands: readonly Pick<Verb, "name" | "about">[];
}

type Declared<F extends FlagTable> = Omit<Verb, "flags" | "run"> & {
  readonly flags: F;
  /** The exit code; undefined is 0. */
  run(invocation: Invocation<F>): Promise<number | undefined> | Promise<void>;
};

/** Connects the types of the flags with those that `run` gets. */
export function verb<F extends FlagTable>(declared: Declared<F>): Verb {
  return declared as unknown as Verb;
}

export const noArguments: Arity = { min: 0, max: 0 };
export const oneArgument: Arity = { min: 1, max: 1 };
export const someArguments: Arity = { min: 1 };
export const anyArguments: Arity = { min: 0 };
