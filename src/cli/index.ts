/**
 * The `skep` command: a client for the daemon's socket, with Docker's commands, tables and messages.
 *
 * Invariants: it imports only `base`, `gotemplate`, `model`, `docker` and `compose`, and no daemon code. Only commands
 * that read Compose files load `compose`. All I/O goes through the interface in io.ts, which host/ implements. A
 * command never prints a stack trace.
 *
 * Start at run.ts (from argv to a verb), then commands/ (one directory per noun, one file per verb).
 */

export type { Address, HttpRequest, HttpResponse, HttpTransport, Input, Io, Output } from "./io.js";
export { main } from "./main.js";
export { runCli } from "./run.js";
