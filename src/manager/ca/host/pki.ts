// Joins the parts of the cryptography: x509.ts makes certificates, inspect.ts reads them.

import type { Pki } from "../pki.js";
import { issueExternally } from "./cfssl.js";
import { canonical, readRoot } from "./given-root.js";
import { tryHandshake } from "./handshake.js";
import { digest, inspect, isKeyOf, isProof, issuerOf, prove, rootOf, sameSecret } from "./inspect.js";
import { createRequest } from "./request.js";
import { createRoot, issue } from "./x509.js";

export function createPki(): Pki {
  return {
    createRoot,
    createRequest,
    issue,
    issueExternally,
    readRoot,
    canonical,
    tryHandshake,
    inspect,
    rootOf,
    isKeyOf,
    digest,
    issuerOf,
    prove,
    isProof,
    sameSecret,
  };
}
