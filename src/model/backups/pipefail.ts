// Enables `pipefail` in a dump command. A shell reports only the last command of a pipe, so `failing-dump | gzip` would
// otherwise succeed.

/** An older dash ends at an unknown option, so a subshell tries it first. */
const preamble = "(set -o pipefail) 2>/dev/null && set -o pipefail; ";

/** Makes a command of the form `sh -c SCRIPT` fail when any part of a pipe fails, if that shell can. */
export function withPipefail(argv: readonly string[]): readonly string[] {
  const [shell = "", flags = "", script = "", ...rest] = argv;
  const hasPipe = /(^|\/)(ba|da|a|z)?sh$/.test(shell) && /^-[celux]*c[elux]*$/.test(flags) && script.includes("|");
  return hasPipe ? [shell, flags, preamble + script, ...rest] : argv;
}
