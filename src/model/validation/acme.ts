// Checks the settings of the authority that issues the certificates of sites.

import { readIssuer, rpcError } from "../../base/index.js";
import type { AcmeConfig } from "../../gen/skep/v1/specs.js";
import { certificatesIn } from "../cluster/roots.js";

/** @limit Sites: characters in `--acme-directory` or `--acme-email` */
const acmeTextLengthMax = 254;
/** @limit Sites: characters in `--acme-cacert` */
const acmeRootsLengthMax = 16 * 1024;

export function validateAcme({ directory, email, caCert }: AcmeConfig): void {
  if (directory !== "" && !isDirectoryUrl(directory))
    throw invalid("Directory must be a URL without a password, such as https://acme.example.com/directory");
  if (email !== "" && (email.length > acmeTextLengthMax || !/^[\w.+'=-]+@[a-z0-9-]+(\.[a-z0-9-]+)+$/i.test(email)))
    throw invalid("Email must be one address, such as admin@example.com");
  if (caCert === "") return;
  if (caCert.length > acmeRootsLengthMax) throw invalid(`CACert is longer than ${acmeRootsLengthMax} characters`);
  const roots = certificatesIn(caCert);
  if (roots.length === 0 || roots.some((root) => readIssuer(root) === undefined) || caCert.includes("PRIVATE KEY"))
    throw invalid("CACert must contain only PEM certificates");
}

function isDirectoryUrl(text: string): boolean {
  const url = text.length <= acmeTextLengthMax && /^https:\/\/[!-~]+$/.test(text) ? URL.parse(text) : null;
  return url?.username === "" && url.password === "";
}

function invalid(text: string): Error {
  return rpcError("InvalidArgument", `ACME: ${text}`);
}
