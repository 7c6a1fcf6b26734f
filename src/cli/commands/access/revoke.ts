// `skep access revoke`. No failure of its report delays or prevents a revocation, or changes the exit code.
import { messageOf } from "../../../base/index.ts";
import type {
  AccessCredential,
  AuditRecord,
  BackupList,
  Info,
  Payload,
  RegistryLogin,
  Service,
  SiteRoute,
} from "../../../docker/index.ts";
import { splitLines } from "../../board/lines.ts";
import { type Client, filtersParam, segment } from "../../client.ts";
import { type CommandContext, someArguments, verb } from "../../command.ts";
import { forEach, ignoreCliError } from "../../errors.ts";
import { warn } from "../../io.ts";
import { createdText, readableText, type SwarmSecrets } from "./exposure.ts";
import { awaitSavedRevocation } from "./saved.ts";

export const revoke = verb({
  name: "revoke",
  aliases: ["rm"],
  use: "NAME [NAME...]",
  about: "Revoke one or more credentials, close their connections, and list what else to replace",
  args: someArguments,
  offers: { names: ["credential"] },
  flags: {},
  async run({ args, client, io }) {
    // A revoked credential's role is gone with it.
    const before = await listCredentials(client).catch(ignoreCliError);
    const revoked: string[] = [];
    try {
      await forEach(args, async (name) => {
        await client.delete(`/skep/v1/access/${segment(name)}`);
        revoked.push(name);
        io.stdout.write(`${name}\n`);
      });
    } finally {
      await report(revoked, before ?? [], { client, io }).catch((error: unknown) => {
        const advice = "see 'What a role can read' in docs/reference/operations.md";
        warn([`cannot list what else to replace (${messageOf(error)}): ${advice}`], io);
      });
      if (revoked.length > 0) await awaitSavedRevocation({ client, io });
    }
  },
});

async function report(
  revoked: readonly string[],
  before: readonly AccessCredential[],
  { client, io }: CommandContext,
): Promise<void> {
  const holders = revoked.map((name) => {
    const found =
      before.find(({ ID }) => ID === name) ?? before.find(({ Name }) => Name.toLowerCase() === name.toLowerCase());
    if (found === undefined) throw new Error(`the role of ${name} is unknown`);
    return found;
  });
  if (holders.length === 0) return;
  // Listed again, because the holder may have created one until the revocation.
  const others = await withCreators(await listCredentials(client), client);
  for (const holder of holders) io.stderr.write(createdText(holder, others));
  const swarm = await readSwarmSecrets(client);
  for (const holder of holders) io.stderr.write(readableText(holder, swarm));
}

const listCredentials = (client: Client) => client.get<readonly AccessCredential[]>("/skep/v1/access");

/** A stored credential may lack its creator, but the audit trail may still name it. */
async function withCreators(all: readonly AccessCredential[], client: Client): Promise<readonly AccessCredential[]> {
  if (all.every(({ CreatedBy }) => CreatedBy)) return all;
  const filters = filtersParam({ action: ["create"], object: ["credential"], result: ["ok"] });
  const { body } = await client.stream("/skep/v1/audit", { query: { filters } });
  const chains = new Map<string, readonly string[]>();
  for await (const lines of splitLines(body))
    for (const { User, Name } of lines.map((line) => JSON.parse(line) as Partial<AuditRecord>))
      if (User && Name) chains.set(Name, [...new Set(chains.get(User)), User]);
  return all.map((each) => {
    const CreatedBy = each.CreatedBy ?? chains.get(each.Name);
    return { ...each, ...(CreatedBy && { CreatedBy }) };
  });
}

async function readSwarmSecrets(client: Client): Promise<SwarmSecrets> {
  const [backups, info, secrets, services, logins, sites] = await Promise.all([
    // No volume is named "-", so this reads only whether backups are on.
    client.get<BackupList>("/skep/v1/backups", { query: { names: "-" } }),
    // `/swarm` would reveal the join tokens, which the audit trail records.
    client.get<Info>("/info"),
    client.get<readonly Payload[]>("/secrets"),
    client.get<readonly Service[]>("/services"),
    client.get<readonly RegistryLogin[]>("/skep/v1/registries"),
    client.get<readonly SiteRoute[]>("/skep/v1/sites"),
  ]);
  const hasAutolock = info.Swarm.Cluster?.Spec.EncryptionConfig?.AutoLockManagers === true;
  return { hasBackups: backups.State !== "off", hasAutolock, secrets, services, logins, sites };
}
