/**
 * The `skep` command: Docker's commands, tables and texts, through a daemon's socket.
 *
 * Must stay true: it imports only `base`, `gotemplate`, `model`, `docker` and `compose`, and none of the daemon's code.
 * Only the commands that read Compose files load `compose`.
 * Everything outside comes in as a World (world.ts, the real one in host/). A command never prints a stack trace. Start
 * at run.ts (from argv to a verb), then commands/ (one folder per noun, one file per verb).
 */
export { main } from "./main.js";
export { runCli } from "./run.js";
export type { Address, HttpRequest, HttpResponse, HttpTransport, Input, Output, World } from "./world.js";
