// Defines a flag, and the table of flags that a subcommand declares. The table also gives the types of the values.

export interface FlagType<T> {
  /** Shown in the help after the flag's name: `uint`, `list`; empty for a switch. */
  readonly label: string;
  /** The value of the flag without a value (`--detach`). Such a flag never takes the next argument. */
  readonly bare?: string;
  /** Reads one occurrence; `before`: the value from earlier occurrences. Throws an Error that says what is wrong. */
  parse(text: string, before: T | undefined): T;
}

/** Kinds of objects whose names the daemon knows. */
export type NamedKind =
  | "config"
  | "credential"
  | "image"
  | "log driver"
  | "network"
  | "node"
  | "secret"
  | "service"
  | "site"
  | "stack"
  | "volume"
  | "task";

/**
 * The candidates of tab completion for a value: fixed words, names of such objects (and what comes `after` each), or
 * files.
 */
export type CompletionSource =
  { readonly words: readonly string[] } | { readonly names: readonly NamedKind[]; readonly after?: string } | "files";

export interface Flag<T> {
  readonly type: FlagType<T>;
  readonly usage: string;
  readonly short?: string;
  /** The default as the help shows it, quotes included where docker has them. */
  readonly shown?: string;
  readonly offers?: CompletionSource;
}

export type FlagTable = Readonly<Record<string, Flag<unknown>>>;

/** Contains only flags from the command line; defaults belong to the subcommand. */
export type FlagValues<F extends FlagTable> = {
  readonly [K in keyof F]?: F[K] extends Flag<infer T> ? T : never;
};

export type FlagOptions = Omit<Flag<unknown>, "type" | "usage">;

export function flag<T>(type: FlagType<T>, usage: string, options: FlagOptions = {}): Flag<T> {
  return { type, usage, ...options };
}

/** A flag that may be repeated. Each use adds the values that `parse` finds in it. */
export function repeated<T>(
  label: string,
  parse: (text: string) => readonly T[],
  usage: string,
  options: FlagOptions = {},
) {
  const add = (text: string, before: readonly T[] = []): readonly T[] => [...before, ...parse(text)];
  return flag({ label, parse: add }, usage, options);
}
