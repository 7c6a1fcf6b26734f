// Checks the settings of the CA that issues the certificates of sites.

import { readIssuer, rpcError, truncate } from "../../base/index.ts";
import type { AcmeConfig, AcmeDns } from "../../gen/skep/v1/specs.ts";
import { dnsProviderNames, dnsSecretIn } from "../certificates.ts";
import { certificatesIn } from "../cluster/roots.ts";
import { isWildcard, siteName } from "../sites/routes.ts";

/** @limit Sites: characters in `--acme-directory` or `--acme-email` */
const acmeTextLengthMax = 254;
/** @limit Sites: characters in `--acme-cacert` */
const acmeRootsLengthMax = 16 * 1024;
/** @limit Sites: domains in `--acme-dns-domain` */
const dnsDomainsMax = 100;

export function validateAcme({ directory, email, caCert, dns }: AcmeConfig): void {
  if (dns) validateDns(dns);
  if (directory !== "" && !isDirectoryUrl(directory))
    throw invalid("Directory must be a URL without a password, such as https://acme.example.com/directory");
  if (email !== "" && !isEmail(email)) throw invalid("Email must be one address, such as admin@example.com");
  if (caCert === "") return;
  if (caCert.length > acmeRootsLengthMax) throw invalid(`CACert is longer than ${acmeRootsLengthMax} characters`);
  const roots = certificatesIn(caCert);
  const hasValidRoots = roots.length > 0 && roots.every((root) => readIssuer(root) !== undefined);
  if (!hasValidRoots || caCert.includes("PRIVATE KEY")) throw invalid("CACert must contain only PEM certificates");
}

function validateDns({ domains, secret }: AcmeDns): void {
  const refusal = (text: string) => rpcError("InvalidArgument", text);
  // The text may be the token itself, so the error does not quote it.
  if (dnsSecretIn(secret) === undefined)
    throw refusal(
      `--acme-dns-secret must be PROVIDER:SECRET, such as cloudflare:dns-token; the providers are: ${dnsProviderNames.join(", ")}`,
    );
  if (domains.length === 0 || domains.length > dnsDomainsMax)
    throw refusal(`--acme-dns-secret needs 1 to ${dnsDomainsMax} domains in --acme-dns-domain`);
  const wrong = domains.find((each) => siteName(each) !== each || isWildcard(each) || !each.includes("."));
  if (wrong !== undefined)
    throw refusal(
      `--acme-dns-domain must be a domain such as example.com, which includes its subdomains, not ${JSON.stringify(truncate(wrong, 80))}`,
    );
}

function isEmail(text: string): boolean {
  return text.length <= acmeTextLengthMax && /^[\w.+'=-]+@[a-z0-9-]+(\.[a-z0-9-]+)+$/i.test(text);
}

function isDirectoryUrl(text: string): boolean {
  if (text.length > acmeTextLengthMax || !/^https:\/\/[!-~]+$/.test(text)) return false;
  const url = URL.parse(text);
  return url?.username === "" && url.password === "";
}

function invalid(text: string): Error {
  return rpcError("InvalidArgument", `ACME: ${text}`);
}
