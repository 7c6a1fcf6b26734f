// `skep access create`. The key is made here, and only its public half goes to the swarm.

import { generateKeyPairSync } from "node:crypto";
import { messageOf } from "../../../base/index.ts";
import type { CreatedCredential } from "../../../docker/index.ts";
import { grantKinds, isPrivateAddress, rootGrants } from "../../../model/index.ts";
import { encodeAccessFile } from "../../access.ts";
import { type CommandContext, oneArgument, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { list, oneOf, text, toggle } from "../../flags/basic.ts";
import { validity } from "../../flags/quantities.ts";
import { fileErrorText } from "../../text-file.ts";

export const create = verb({
  name: "create",
  use: "[OPTIONS] NAME",
  about: "Create a credential that gives a user or CI job role-based access to the swarm",
  examples: [
    { about: "Create a read-only credential for a colleague", command: "skep access create --role viewer alice" },
    {
      about: "Create a credential named ci that can deploy one stack, and print it for SKEP_ACCESS",
      command: "skep access create --env --role deployer --stack shop ci",
    },
  ],
  args: oneArgument,
  flags: {
    address: list("Manager address that the client connects to, as HOST[:PORT] (default: the managers' own addresses)"),
    env: toggle("Print the credential as a value for the SKEP_ACCESS environment variable instead of writing a file"),
    expires: validity("Lifetime of the credential, such as 12h or 30d (default 90d)"),
    grant: list(`Grant an additional permission: ${[...grantKinds.values()].map(({ usage }) => usage).join(", ")}`),
    output: text("File to write (default NAME.dockercontext)", { short: "o", offers: "files" }),
    role: oneOf(["viewer", "deployer", "admin"], 'Role of the credential ("viewer", "deployer", "admin")'),
    stack: list(
      'Restrict a viewer or deployer to this stack, or to preview stacks that match a pattern such as "shop-pr-*"',
      {
        offers: { names: ["stack"] },
      },
    ),
  },
  async run({ flags, args: [name = ""], client, io }) {
    if (flags.role === undefined) throw new CliError("--role is required: viewer, deployer or admin");
    if (flags.env && flags.output !== undefined) throw new CliError("use either --env or --output");
    if (flags.output === "-") throw new CliError("--output requires a file name: to print the credential, use --env");
    const file = flags.env ? undefined : (flags.output ?? `${name}.dockercontext`);
    if (file !== undefined && (await io.exists(file)))
      throw new CliError(`${file} already exists: remove it, or specify another file with --output`);
    const { publicKey, privateKey } = newKey();
    const body = {
      Name: name,
      Role: flags.role,
      Stacks: flags.stack,
      Grants: flags.grant,
      ExpiresIn: flags.expires,
      Addresses: flags.address,
      PublicKey: publicKey,
    };
    const created = await client.post<CreatedCredential>("/skep/v1/access/create", { body });
    const asRoot = rootGrants(created.Grants);
    if (asRoot.length > 0)
      io.stderr.write(
        `WARNING: ${name} can gain root access to the nodes through these grants: ${asRoot.join(", ")}\n`,
      );
    const texts = { ca: created.CACertificate, cert: created.Certificate, key: privateKey };
    const archive = encodeAccessFile(name, { hosts: created.Hosts, texts });
    const summary = `Credential ${name} (${created.Role}) is valid until ${created.ExpiresAt.slice(0, 19)}Z at ${created.Hosts[0]}.\n`;
    if (file === undefined) {
      io.stdout.write(`${archive.toString("base64")}\n`);
      const isPrivate =
        !flags.address?.length &&
        created.Hosts.every((host) => isPrivateAddress(host.replace(/^tcp:\/\/\[?|\]?:\d+$/g, "")));
      const hint = "That address is private. For a hosted CI runner, create a credential with --address PUBLIC_HOST.\n";
      return io.stderr.write(isPrivate ? summary + hint : summary);
    }
    await writeOrRevoke(file, archive, created.ID, { client, io });
    io.stdout.write(
      `${summary}The only copy of its private key is in ${file}. To use it, run:\n\n` +
        `    docker context import ${name.replaceAll("@", "-")} ${file}\n\n`,
    );
  },
});

function newKey(): { readonly publicKey: string; readonly privateKey: string } {
  return generateKeyPairSync("ec", {
    namedCurve: "P-256",
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
}

/** Writes the credential's file, or revokes it. A credential without its key would only block its name. */
async function writeOrRevoke(
  file: string,
  bytes: Uint8Array,
  id: string,
  { client, io }: CommandContext,
): Promise<void> {
  try {
    await io.createSecretFile(file, bytes);
  } catch (error) {
    const outcome = await client.delete(`/skep/v1/access/${id}`).then(
      () => "the new credential was revoked",
      (failure: unknown) =>
        `run 'skep access revoke ${id}', ` +
        `because the new credential could not be revoked automatically: ${messageOf(failure)}`,
    );
    throw new CliError(`${fileErrorText(file, error)}: ${outcome}`);
  }
}
