// scripts/lint.mjs expects the linter to reject this file.

export function bounded(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(1_000)]);
}
