/**
 * The `skep` command: a client for the daemon's socket, with Docker's commands, tables and messages.
 *
 * Invariants: it imports only `base`, `gotemplate`, `model`, `docker` and `compose`, and no daemon code. Only commands
 * that read Compose files load `compose`. All I/O goes through the interface in io.ts, which host/ implements. A
 * command never prints a stack trace.
 *
 * Start at main.ts, the entry of the bundle. run.ts leads from argv to a subcommand, and commands/ has one directory
 * per noun and one file per subcommand.
 */

export { runCli } from "./in-process.ts";
export type { Address, HttpRequest, HttpResponse, HttpTransport, Input, Io, Output } from "./io.ts";
