// Assertions that stay on in production.

/** A bug: the code relies on something that is not true. Callers must not catch it, so the process ends. */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/** Throws when `condition` is false, in production, too. `what` says what must be true. `fields` go into the text. */
export function invariant(
  condition: unknown,
  what: string,
  fields: Readonly<Record<string, unknown>> = {},
): asserts condition {
  if (!condition) throw new InvariantError(`invariant broken: ${what} ${JSON.stringify(fields)}`);
}
