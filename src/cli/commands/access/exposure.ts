// What the holder of a revoked credential may still have, and the commands that replace it. Pure.
//
// The list follows from the role, not from the audit trail: whoever can mount a secret can read it without a record.

import { escapeControls, listSome, shellQuote } from "../../../base/index.ts";
import {
  type AccessCredential,
  type Payload,
  type RegistryLogin,
  type Service,
  type SiteRoute,
  stackLabel,
} from "../../../docker/index.ts";
import { isGranted, patternsFor, rootGrants } from "../../../model/index.ts";

const namesMax = 5;

export interface SwarmSecrets {
  readonly hasBackups: boolean;
  readonly hasAutolock: boolean;
  readonly secrets: readonly Payload[];
  readonly services: readonly Service[];
  readonly logins: readonly RegistryLogin[];
  readonly sites: readonly SiteRoute[];
}

type Row = readonly [what: string, fix: string];

/** A grant that gives root on a manager gives everything that an admin has. */
export function isAsStrongAsAdmin({ Role, Grants }: AccessCredential): boolean {
  return Role === "admin" || rootGrants(Grants).length > 0;
}

/** Lists the remaining credentials (`others`) that the holder has created, directly or through another one. */
export function createdText(holder: AccessCredential, others: readonly AccessCredential[]): string {
  const { Name } = holder;
  const valid = others.filter(({ Expired }) => !Expired);
  const isHolder = (name: string): boolean => name.toLowerCase() === Name.toLowerCase();
  const rows = valid.flatMap(({ Name: name, Role, CreatedBy }): readonly Row[] => {
    const fix = `skep access revoke ${shellQuote(name)}`;
    if (CreatedBy === undefined) return isAsStrongAsAdmin(holder) ? [[`${name} (${Role}, creator unknown)`, fix]] : [];
    const last = CreatedBy.at(-1) ?? "";
    return CreatedBy.some(isHolder) ? [[`${name} (${Role}${isHolder(last) ? "" : `, through ${last}`})`, fix]] : [];
  });
  return section(`${Name} may have the keys of these credentials. Revoke them, and create new ones:`, rows);
}

/** Lists the secrets, keys and tokens that the holder could have read. */
export function readableText(holder: AccessCredential, swarm: SwarmSecrets): string {
  const isAdmin = isAsStrongAsAdmin(holder);
  const manages = (labels: Readonly<Record<string, string>> | null): boolean => {
    const { Role, Stacks } = holder;
    if (isAdmin || Role !== "deployer") return isAdmin;
    const stack = labels?.[stackLabel] ?? "";
    return Stacks.length === 0 || Stacks.includes(stack) || patternsFor(Stacks, stack).length > 0;
  };
  const services = swarm.services.filter(({ Spec }) => manages(Spec.Labels));
  const mounted = new Set(
    services.flatMap(({ Spec }) => Spec.TaskTemplate?.ContainerSpec?.Secrets ?? []).map(({ SecretID }) => SecretID),
  );
  const secrets = swarm.secrets
    .filter(
      ({ ID, Spec }) => manages(Spec.Labels) || mounted.has(ID) || isGranted(holder.Grants, `secret=${Spec.Name}`),
    )
    .map(({ Spec }) => Spec.Name ?? "");
  const configured = services.flatMap(({ Spec: { Name = "", TaskTemplate } }) =>
    TaskTemplate?.ContainerSpec?.Env?.length || TaskTemplate?.ContainerSpec?.Configs?.length ? Name : [],
  );
  const rows: readonly Row[] = [
    ...(isAdmin ? swarmRows(swarm) : []),
    ...secrets.toSorted().map((name): Row => [`secret ${name}`, `skep secret rotate ${shellQuote(name)} FILE`]),
    ...rowIf(
      configured.length > 0,
      "variables and configs",
      `change any password in those of ${listSome(configured.toSorted(), namesMax)}, and deploy`,
    ),
  ];
  const text = section(`${holder.Name} could have read these keys and tokens. Replace them in this order:`, rows);
  return text && `${text}See 'When a teammate leaves' in docs/guides/access.md.\n`;
}

/** The backup target comes first, or the old recovery key would open the backups of the new keys. */
function swarmRows({ hasBackups, hasAutolock, logins, sites }: SwarmSecrets): readonly Row[] {
  // These sites have a certificate that Skep has ordered. One from a secret is listed with the secrets.
  const ordered = sites.flatMap(({ Name, Certificate }) =>
    Certificate?.NotAfter === undefined || Certificate.Secret !== undefined ? [] : Name,
  );
  return [
    ...rowIf(
      hasBackups,
      "recovery key, target's credentials",
      "skep backup init NEW-TARGET --env-file new.env --recovery-key-file new.key",
    ),
    ["worker join token", "skep swarm join-token --rotate worker"],
    ["manager join token", "skep swarm join-token --rotate manager"],
    ["root CA key", "skep swarm ca --rotate"],
    ...rowIf(hasAutolock, "unlock key", "skep swarm unlock-key --rotate"),
    ["CA key of credentials", "revoke all that 'skep access ls' lists, and then create new ones"],
    ...logins.flatMap(({ Registry, Helper }) =>
      rowIf(Helper === "", `login to ${Registry}`, `skep registry login -u USER --password-stdin ${Registry}`),
    ),
    ...[...new Set(ordered)].map((name): Row => [`TLS key of ${name}`, `skep site retry --renew ${shellQuote(name)}`]),
  ];
}

const rowIf = (applies: boolean, ...row: Row): readonly Row[] => (applies ? [row] : []);

function section(title: string, rows: readonly Row[]): string {
  if (rows.length === 0) return "";
  const width = rows.reduce((most, [what]) => Math.max(most, what.length), 0);
  const lines = [title, ...rows.map(([what, fix]) => `  ${what.padEnd(width)}   ${fix}`)];
  return lines.map((line) => `${escapeControls(line)}\n`).join("");
}
