// `skep compose down` and `rm`
import { isStoredImage } from "../../../base/index.js";
import type { Service } from "../../../docker/index.js";
import { stackIn } from "../../../model/index.js";
import type { CommandContext } from "../../command.js";
import { CliError } from "../../errors.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { withSlowNotice } from "../../slow-notice.js";
import { confirm } from "../confirm.js";
import { removePreview } from "../previews.js";
import { unlessSkipped } from "../releases/auto.js";
import type { StackLock } from "../releases/lock.js";
import { defaultsOf } from "../stack/defaults.js";
import { objectName } from "../stack/members.js";
import { removeAll, removeStack, removeVolumes, untilStopped, whileLocked } from "../stack/rm.js";
import { membersOf, stopWaves } from "../stack/state.js";
import type { ComposeCall, downFlags, rmFlags } from "./flags.js";
import { currentBuildOf, withImages } from "./images.js";
import {
  chooseMembers,
  findProject,
  keyOf,
  listMembers,
  ownerKeyOf,
  type ProjectOutline,
  warnOfTimeout,
} from "./project.js";
import { findConfig, type ProjectRecord, updateRecord } from "./record.js";
import { hasFinished } from "./started.js";

type DownCall = ComposeCall<typeof downFlags>;

export async function down(call: DownCall): Promise<void> {
  warnOfTimeout(call.flags.timeout, call.io);
  const project = await findProject(call);
  await unlessSkipped(
    whileLocked(project.name, call.flags.auto, (lock) => remove(project, lock, call), call),
    call.io,
  );
}

export async function rm(call: ComposeCall<typeof rmFlags>): Promise<void> {
  const { flags, args, client, io } = call;
  const project = await findProject(call);
  const { name } = project;
  const removeStopped = async (): Promise<void> => {
    const members = await listMembers(name, client);
    const convergences = await new ConvergencePoller({ stack: name }, call).poll();
    const chosen = chooseMembers(project, members, args).filter(
      (each) => flags.stop || each.Stopped || hasFinished(each, convergences.get(each.ID)),
    );
    if (chosen.length === 0) return io.stderr.write("No stopped containers\n");
    if (!flags.force && !(await confirm(`Going to remove ${chosen.map(objectName).join(", ")}. Continue?`, io))) return;
    await updateRecord(name, (record) => withKeptImages(record, members, undefined), client);
    await removeInOrder(name, chosen, call);
    if (flags.volumes) io.stderr.write("WARNING: --volumes is ignored. To delete a volume, use 'skep volume rm'\n");
  };
  await whileLocked(name, undefined, removeStopped, call);
}

async function remove(project: ProjectOutline, lock: StackLock | undefined, call: DownCall): Promise<void> {
  const { flags, args, client, io } = call;
  const { name } = project;
  if (lock?.answer.Preview && args.length === 0) {
    if (flags.volumes) return removePreview(name, lock, false, call);
    throw new CliError(
      `${name} is a preview, which is removed only with its volumes: add --volumes, or use 'skep compose stop'`,
    );
  }
  const members = await listMembers(name, client);
  const chosen = chooseRemoved(project, members, call);
  const staying = members
    .filter((each) => !chosen.includes(each))
    .map(({ Spec }) => keyOf(Spec))
    .join(", ");
  const fix = "To remove the whole project, run 'skep compose --profile \"*\" down --remove-orphans'";
  if (flags.volumes && (staying || args.length > 0))
    throw new CliError(
      `--volumes deletes all volumes of ${name}, so every service must be removed${staying && `, including ${staying}`}. Nothing was changed.\n` +
        `${fix} with --volumes. To delete one volume, use 'skep volume rm'.`,
    );
  if (!flags.volumes) await updateRecord(name, (record) => withKeptImages(record, members, flags.rmi), client);
  if (chosen.length > 0) await removeInOrder(name, chosen, call);
  if (staying) return args.length > 0 ? undefined : io.stderr.write(`WARNING: not removed: ${staying}. ${fix}\n`);
  const record = flags.volumes ? undefined : await findConfig(name, client);
  await removeStack(name, false, call, record && `config ${objectName(record)}`);
  if (flags.volumes) await removeVolumes(name, call, ownVolumesOf(project, members));
}

/** A volume that the file or a deployed service calls external is never the project's own. Undefined: there is no file. */
function ownVolumesOf({ name, volumes }: ProjectOutline, members: readonly Service[]): readonly string[] | undefined {
  const external = new Set([
    ...(volumes ?? []).flatMap((each) => (each.isExternal ? each.name : [])),
    ...members
      .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
      .flatMap(({ Source = "", VolumeOptions }) => (stackIn(VolumeOptions?.Labels ?? {}) === name ? [] : Source)),
  ]);
  return volumes?.map((each) => each.name).filter((each) => !external.has(each));
}

/** As in Compose, orphans and the services of inactive profiles stay, unless they have no containers. */
function chooseRemoved(
  project: ProjectOutline,
  members: readonly Service[],
  { flags, args }: DownCall,
): readonly Service[] {
  const named = chooseMembers(project, members, args);
  const prunes = flags["remove-orphans"] ?? project.isSet("COMPOSE_REMOVE_ORPHANS");
  return members.filter(
    (each) =>
      named.includes(each) ||
      (prunes && project.services?.has(ownerKeyOf(each.Spec, project.services)) === false) ||
      (args.length === 0 && each.Spec.Mode.Replicated?.Replicas === 0),
  );
}

/** The next `up` must not upgrade a database just because its tag has moved. */
function withKeptImages(
  record: ProjectRecord,
  members: readonly Service[],
  dropped: "all" | "local" | undefined,
): ProjectRecord {
  const { images } = withImages(
    record,
    members.flatMap(({ Spec }) => currentBuildOf(Spec, members, record) ?? []),
    members,
  );
  return {
    ...record,
    ...(defaultsOf(members) === "compose" && { hadDefaults: true }),
    images: images.filter(({ image }) => !dropped || (dropped === "local" && !isStoredImage(image))),
  };
}

/** An application stops before its database. */
async function removeInOrder(stack: string, chosen: readonly Service[], context: CommandContext): Promise<void> {
  const released = (await membersOf("stop", stack, context)).filter(({ ID }) => chosen.some((each) => each.ID === ID));
  for (const wave of stopWaves(released)) {
    await removeAll(new Map(wave.map(({ Name, ID }) => [`service ${Name}`, `/services/${ID}`])), context, {
      releaseVolumes: true,
    });
    const stopped = untilStopped(stack, context, ({ ServiceID }) => wave.some(({ ID }) => ID === ServiceID));
    await withSlowNotice(`the tasks of ${stack} to stop`, stopped, context.io);
  }
}
