// Starts programs as on a user's host.

import { resolve } from "node:path";

/** Node 20 parses extra certificates at each start. That takes longer than the rest of the start, and hides differences. */
export const plainEnv: readonly string[] = ["env", "-u", "NODE_EXTRA_CA_CERTS", "-u", "SSL_CERT_FILE"];

export const installedProgram: readonly string[] = [...plainEnv, resolve("bin/skep")];
