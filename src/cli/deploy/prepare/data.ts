// Asks the leader what a deploy would do to the stack's data. Only this machine knows which paths were relative.

import { listSome } from "../../../base/index.ts";
import { type Stack, type StackService } from "../../../compose/index.ts";
import { type DataPlan, mountsOf, type Service, type ServiceSpec, toJson } from "../../../docker/index.ts";
import type { Client } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { CliError, DaemonError } from "../../errors.ts";
import { warn } from "../../io.ts";
import { stackPath } from "../../releases/path.ts";
import { ownerKeyOf } from "../decide/keys.ts";
import { type Selection } from "../decide/select.ts";
import { objectName } from "../read/members.ts";
import { type DeployRequest, pruneFlagOf } from "../request.ts";
import { completeKept, type KeptDirectory, unselectedSharers, withKeptDirectories } from "./mounts/kept-directories.ts";

type DataPlanFinding = DataPlan["Findings"][number];

export interface ValidatedStack<S> {
  /** Its services keep the directories that hold their data. */
  readonly stack: S;
  readonly warnings: readonly string[];
  /** By the text of each warning that is about a new directory: its path. */
  readonly newDirectories?: ReadonlyMap<string, string | undefined>;
  /** The directories of an earlier checkout that its services mount in place of their own. */
  readonly inherited?: readonly KeptDirectory[];
  /** By the name of a new service: the node that it needs for its mounts. */
  readonly dataNodes?: ReadonlyMap<string, string>;
  /**
   * The leader has denied this user the check. The caller throws this only after the dry run of each service, whose
   * error is better because it names the line in the file.
   */
  readonly denial?: DaemonError;
}

/** `members`: the stack's services in the swarm. @throws CliError with all refusals, after it has printed all warnings */
export async function validateData<S extends Stack>(
  stack: S,
  selection: Selection,
  request: DeployRequest,
  members: readonly Service[],
  { client, io }: CommandContext,
): Promise<ValidatedStack<S>> {
  const scope = scopeOf(selection, request, members);
  const specs = [...members.map(({ Spec }) => Spec), ...stack.services.map(({ spec }) => spec)];
  // Only the leader knows the volumes of an image.
  const removes = scope.Prune && selection.orphans.length > 0;
  if (!removes && !specs.some(({ TaskTemplate }) => TaskTemplate.ContainerSpec?.Mounts?.length))
    return { stack, warnings: [] };
  const first = await requestValidation(stack, scope, client).catch(asDenial);
  if (first instanceof DaemonError) return { stack, warnings: [], denial: first };
  // The leader finds an earlier checkout through the writers, which the command may not have selected.
  const sharers = unselectedSharers(stack, selection.file);
  const services = [...stack.services, ...sharers.map(withOnlyMounts)];
  const whole =
    sharers.length === 0 ? first : await requestValidation({ ...stack, services }, scope, client).catch(asDenial);
  const { Findings } = whole instanceof DaemonError ? first : whole;
  // `Keeps` tells a service to go on mounting the directory `From`, which has its data, in place of the file's `To`. Of
  // equal findings, the last is used: it names the service and not one of its pre_start steps.
  const keeping = [
    ...new Map(Findings.flatMap((each) => (each.Keeps ? [[toJson(each.Keeps), each] as const] : []))).values(),
  ];
  const query = { stack, file: selection.file, members, kept: keeping.flatMap(({ Keeps }) => Keeps ?? []) };
  const { kept, warnings: unseen } = await completeKept(query, client);
  const validated = withKeptDirectories(stack, kept);
  // The deploy is refused if two different directories could hold the data of one path.
  const ambiguous = keeping.flatMap(({ Service, Keeps }) => {
    const other = kept.find(({ To }) => To === Keeps?.To)?.From;
    const Message = `the data of ${Keeps?.To} may be in ${Keeps?.From} or in ${other}. Set the correct path in the Compose file.`;
    return other === Keeps?.From ? [] : { Service, Message, Refuses: true };
  });
  // Mounts that were redirected to kept directories need a check of their own.
  const last = ambiguous.length === 0 && kept.length > 0 ? await requestValidation(validated, scope, client) : first;
  const findings = ambiguous.length > 0 ? ambiguous : [...keeping, ...last.Findings];
  const dataNodes = new Map(last.Nodes?.map(({ Service, NodeID }) => [Service, NodeID]));
  const warnings = [
    ...new Set([...findings.filter(({ Refuses }) => !Refuses).map(({ Message }) => Message), ...unseen]),
  ];
  const originOf = (name: string) => stack.services.find((each) => each.name === name)?.origin ?? name;
  const refusals = findings
    .filter(({ Refuses }) => Refuses)
    .map((each) => `${originOf(each.Service)}: ${each.Message}`);
  const newDirectories = new Map(findings.map((each: DataPlanFinding) => [each.Message, each.NewFolder]));
  if (refusals.length === 0) return { stack: validated, warnings, newDirectories, dataNodes, inherited: kept };
  warn(warnings, io);
  throw new CliError([...new Set(refusals), "Nothing was changed."].join("\n"));
}

/**
 * Puts the new directories of a stack on one line, so that they do not bury other warnings. A Compose project is
 * expected to stay on one node, so it gets a note instead.
 */
export function withDirectoriesJoined(
  warnings: readonly string[],
  { stack, newDirectories }: ValidatedStack<Stack>,
): { readonly warnings: readonly string[]; readonly note?: string } {
  const paths = warnings.flatMap((text) => newDirectories?.get(text) ?? []);
  const others = warnings.filter((text) => newDirectories?.get(text) === undefined);
  if (paths.length > 0 && stack.defaults === "compose")
    return { warnings: others, note: `Bind-mounted data is stored on the server, in ${listSome(paths, 3)}` };
  if (paths.length < 2) return { warnings };
  const joined = `the directories ${listSome(paths, 3)} stay on the node that first mounts them, and a drain moves them only with --move-directories. 'skep volume convert PATH' turns one into a named volume`;
  return { warnings: [joined, ...others] };
}

/** What becomes of the members that the request has no spec for. */
function scopeOf({ file, stack, roles, orphans }: Selection, request: DeployRequest, members: readonly Service[]) {
  const sent = new Set(stack.services.map(({ name }) => name));
  const { services } = file.outline;
  const staying = request.prunes ? [] : orphans.filter(({ Spec }) => !services.has(ownerKeyOf(Spec, services)));
  return {
    // To the leader, `Prune` means that every service without a spec in the request is removed.
    Prune: request.prunes && members.every((each) => sent.has(objectName(each)) || orphans.includes(each)),
    Orphans: staying.map(objectName),
    // Ignored orphans are the services of the project's other files, so no message may advise the flag that removes all.
    ...(!(request.ignoresOrphans && staying.length > 0) && { PruneFlag: pruneFlagOf(request) }),
    OneOff: [...sent].find((name) => roles.get(name) === "run") ?? "",
  };
}

function requestValidation(stack: Stack, scope: ReturnType<typeof scopeOf>, client: Client): Promise<DataPlan> {
  const body = {
    Services: stack.services.map(({ spec }) => spec),
    ...scope,
    Folders: Object.fromEntries(stack.directories),
  };
  return client.post<DataPlan>(stackPath(stack.name, "data-plan"), { body });
}

function asDenial(error: unknown): DaemonError {
  if (error instanceof DaemonError && error.status === 403) return error;
  throw error;
}

/** An error in the other keys of an unselected service must not stop the command. */
function withOnlyMounts(service: StackService): StackService {
  const { Name, Labels, Mode } = service.spec;
  const TaskTemplate = { ContainerSpec: { Mounts: mountsOf(service.spec) }, ForceUpdate: 0 };
  return { ...service, spec: { Name, Labels, Mode, TaskTemplate } as ServiceSpec };
}
