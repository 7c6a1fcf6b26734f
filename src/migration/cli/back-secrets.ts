// Keeps `skep move back` from undoing a secret's rotation in Skep. Docker still has the value from before the
// migration.

import type { Client } from "../../cli/client.ts";
import { fetchVersions } from "../../cli/commands/payload/history.ts";
import { ignoreCliError } from "../../cli/errors.ts";
import type { Service, ServiceSpec } from "../../docker/index.ts";
import type { ServiceRecord } from "./journal.ts";
import type { MigrationIssue } from "./plan.ts";

const secretsOf = (spec: ServiceSpec | undefined) => spec?.TaskTemplate.ContainerSpec?.Secrets ?? [];

export async function secretFindings(
  services: readonly Pick<ServiceRecord, "name" | "skepSpec">[],
  inSkep: readonly Service[],
  skep: Client,
): Promise<readonly MigrationIssue[]> {
  const specs = new Map(inSkep.map(({ Spec }) => [Spec.Name, Spec]));
  const findings: MigrationIssue[] = [];
  for (const { name, skepSpec } of services)
    for (const { SecretID, SecretName = "" } of secretsOf(skepSpec)) {
      if (secretsOf(specs.get(name)).some((each) => each.SecretID === SecretID)) continue;
      // The secret may have been removed.
      const versions = await fetchVersions("secret", SecretName, skep).catch(ignoreCliError);
      if (!versions?.some(({ ID, Revoked }) => ID === SecretID && Revoked)) continue;
      const text =
        `Docker would give ${name} the value of secret ${SecretName} that a rotation has replaced: return to it with ` +
        `'skep secret rotate ${SecretName} FILE', and replace it in Docker afterwards`;
      findings.push({ level: "blocks", text });
    }
  return findings;
}
