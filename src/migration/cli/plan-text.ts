// Prints a plan. Names and messages of the old swarm can hold any character, so all of them pass through `shown`.
import { escapeControls, listSome, plural, truncate } from "../../base/index.ts";
import { alignTable } from "../../cli/table.ts";
import type { Group, MigrationIssue, MigrationPlan, PlannedService } from "./plan.ts";
import { isBind, isDockerSocket, writtenMounts } from "./survey/services.ts";

const textLengthMax = 1_000;

export function shown(text: string): string {
  return escapeControls(truncate(text, textLengthMax));
}

/** `3 nodes, 5 services, 4 secrets` */
export function summaryOf({ nodes, services, secrets }: MigrationPlan): string {
  return [plural(nodes.length, "node"), plural(services.length, "service"), plural(secrets.length, "secret")].join(
    ", ",
  );
}

/** The table of interruptions, and the findings. */
export function planText(plan: MigrationPlan): string {
  const services = new Map(plan.services.map((service) => [service.id, service]));
  const hostnames = new Map(plan.nodes.map(({ id, hostname }) => [id, hostname]));
  const rows = plan.groups.flatMap((group) => {
    const members = group.serviceIds.flatMap((id) => services.get(id) ?? []);
    const restarting = members.filter(({ single, job }) => single && !job).map(({ name }) => name);
    return [
      ...members.map((service) => [service.name, interruptionOf(service, group, restarting, hostnames)]),
      ...[...new Set(group.containers.map(({ name }) => name))].map((name) => [
        name,
        "standalone container; will be reconnected",
      ]),
    ].map((cells, at) => [at === 0 ? group.name : "", ...cells].map(shown).join("\t"));
  });
  return (rows.length > 0 ? alignTable(["GROUP\tSERVICE\tINTERRUPTION", ...rows]) : "") + findingLines(plan.findings);
}

/** The findings that block come last, where the reader looks first. */
export function findingLines(findings: readonly MigrationIssue[]): string {
  const lines = (level: MigrationIssue["level"], title: string) =>
    findings.filter((finding) => finding.level === level).map(({ text }) => `${title}  ${shown(text)}\n`);
  return [...lines("differs", "Differs"), ...lines("warns", "Warning"), ...lines("blocks", "Blocks ")].join("");
}

/** The findings that block these groups, or any group. */
export function blocking({ findings }: MigrationPlan, groups?: readonly string[]): readonly MigrationIssue[] {
  return findings.filter(({ level, group }) => level === "blocks" && (!group || !groups || groups.includes(group)));
}

function interruptionOf(
  service: PlannedService,
  { stopsFirst }: Group,
  restarting: readonly string[],
  hostnames: ReadonlyMap<string, string>,
): string {
  if (service.job) return service.job === "finished" ? "none; has finished, and does not run again" : "a running job";
  if (service.spec.Mode.Replicated?.Replicas === 0) return "none; has no tasks";
  if (stopsFirst) return `the whole group stops first, because it has a fixed subnet${dataText(service, hostnames)}`;
  // `single` is why the service cannot run in both swarms at once. The rest of its group is cut off while it restarts.
  if (service.single) return `one restart${dataText(service, hostnames) || `; ${reasons[service.single]}`}`;
  if (restarting.length === 0) return "none";
  return `while ${listSome(restarting, 3)} ${restarting.length === 1 ? "restarts" : "restart"}`;
}

const reasons = {
  volume: "it writes to a volume",
  "bind mount": "it has a writable bind mount",
  "host port": "it uses the host's ports",
  "one replica": "its only replica uses stop-first updates",
  job: "it is a job",
  chosen: "it was specified with --single",
} as const;

function dataText({ spec, homes }: PlannedService, hostnames: ReadonlyMap<string, string>): string {
  const data = writtenMounts(spec)
    .filter((mount) => !isDockerSocket(mount))
    .map((mount) => `${isBind(mount) ? "directory" : "volume"} ${mount.Source}`);
  if (data.length === 0) return "";
  const nodes = [...new Set(homes.map(({ nodeId }) => hostnames.get(nodeId) ?? nodeId))];
  return `; stays ${nodes.length > 0 ? `on ${listSome(nodes, 3)} ` : ""}with ${listSome(data, 2)}`;
}
