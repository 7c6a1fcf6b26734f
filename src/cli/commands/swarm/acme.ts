// The flags that choose the CA for the certificates of sites.
import { decodePemWith } from "../../../base/index.ts";
import type { SwarmSpec } from "../../../docker/index.ts";
import { certificatesIn, siteName } from "../../../model/index.ts";
import { CliError } from "../../errors.ts";
import { list, text } from "../../flags/basic.ts";
import type { FlagValues } from "../../flags/flag.ts";
import type { Io } from "../../io.ts";
import { fileErrorText, readTextFile } from "../../text-file.ts";

export const acmeFlags = {
  "acme-cacert": text("File with the root certificate of a private ACME server (default: the public roots)"),
  "acme-directory": text("URL of the ACME directory that issues the certificates of sites (default: Let's Encrypt)"),
  "acme-email": text("Contact email address for the ACME account (default: none)"),
};

/** A new swarm has no secrets, so only `swarm update` has these flags. */
export const acmeSecretFlags = {
  "acme-dns-domain": list(
    'Domain whose sites get wildcard certificates through the DNS-01 challenge ("none": no domain)',
  ),
  "acme-dns-secret": text('DNS provider and the secret with its API token, such as cloudflare:dns-token ("" for none)'),
  "acme-eab-secret": text('Secret with the external account binding, as KEY-ID:HMAC-KEY ("" for none)'),
};

/** Returns the fields that the flags change. Either DNS flag alone can turn the challenge off. */
export function acmeSecretFields({ ACME }: SwarmSpec, flags: FlagValues<typeof acmeSecretFlags>) {
  const { "acme-dns-domain": listed = [], "acme-dns-secret": secret, "acme-eab-secret": EABSecret } = flags;
  const domains = listed.flatMap((each) => each.split(",")).map((each) => siteName(each.trim()) ?? each);
  const isOff = domains.length > 0 ? ["none", ""].includes(domains.join()) : secret === "";
  const DNS = {
    Domains: domains.length > 0 ? [...new Set(domains)] : (ACME?.DNS?.Domains ?? []),
    Secret: secret ?? ACME?.DNS?.Secret ?? "",
  };
  return {
    ...(EABSecret !== undefined && { EABSecret }),
    ...((domains.length > 0 || secret !== undefined) && { DNS: isOff ? undefined : DNS }),
  };
}

/** An empty value restores the default of its flag. */
export async function editedAcme(
  { ACME }: SwarmSpec,
  flags: FlagValues<typeof acmeFlags>,
  io: Io,
): Promise<Pick<SwarmSpec, "ACME">> {
  const { "acme-directory": directory, "acme-email": email, "acme-cacert": file } = flags;
  if (directory === undefined && email === undefined && file === undefined) return {};
  return {
    ACME: {
      ...ACME,
      ...(directory !== undefined && { Directory: directory }),
      ...(email !== undefined && { Email: email }),
      ...(file !== undefined && { CACert: file && (await readRoots(file, io)) }),
    },
  };
}

/** Takes only the certificates, so a key in the same file stays on this machine. */
async function readRoots(file: string, io: Io): Promise<string> {
  const pem = await readTextFile(file, io, (bytes) => decodePemWith("certificate", bytes)).catch((error: unknown) => {
    throw new CliError(`--acme-cacert: ${fileErrorText(file, error)}`);
  });
  return certificatesIn(pem.replaceAll("\r", ""))
    .map((each) => `${each.trimEnd()}\n`)
    .join("");
}
