// The flags that choose the authority for the certificates of sites.
import { decodePemWith } from "../../../base/index.js";
import type { SwarmSpec } from "../../../docker/index.js";
import { certificatesIn } from "../../../model/index.js";
import { CliError } from "../../errors.js";
import { text } from "../../flags/basic.js";
import type { FlagValues } from "../../flags/flag.js";
import type { Io } from "../../io.js";
import { fileErrorText, readTextFile } from "../../text-file.js";

export const acmeFlags = {
  "acme-cacert": text("File with the root certificate of a private ACME server (default: the public roots)"),
  "acme-directory": text("URL of the ACME directory that issues the certificates of sites (default: Let's Encrypt)"),
  "acme-email": text("Contact email address for the ACME account (default: none)"),
};

/** A new swarm has no secrets, so only `swarm update` has this flag. */
export const bindingFlags = {
  "acme-eab-secret": text('Secret with the external account binding, as KEY-ID:HMAC-KEY ("" for none)'),
};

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
