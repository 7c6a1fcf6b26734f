// Decides whether a bind-mounted directory can become a named volume, and gives its services that volume.

import { listSome, SwarmError } from "../../../base/index.ts";
import { type Node, type Service } from "../../../gen/skep/v1/objects.ts";
import { Mount, MountType, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { HomeCopyState } from "../../../gen/skep/v1/volume.ts";
import {
  type Conversion,
  canaryCount,
  copyTransitions,
  firstRowOf,
  isBlankDirectory,
  isCopyLost,
  isGlobal,
  isJob,
  isVolumeName,
  isWithin,
  lastNameOf,
  type NodeCopies,
  parseCopyName,
  singleFileRemedy,
  stackLabel,
  stackOf,
} from "../../../model/index.ts";
import { nodeNameById, specOf, type Transaction, type View } from "../../../store/index.ts";
import { putSpec } from "../updates/update.ts";
import { composeLinesFor } from "./mounts.ts";
import { nodesWriting, volumeUsers } from "./users.ts";

const namesMax = 5;

/**
 * Plans how a directory becomes a volume. An empty `volume` gets the name that Compose would give it. `look` asks the
 * nodes.
 * @throws SwarmError
 */
export async function planConversion(
  view: View,
  { directory, volume: asked }: Pick<Conversion, "directory" | "volume">,
  look: (names: readonly string[]) => Promise<readonly NodeCopies[]>,
): Promise<Conversion> {
  const users = convertibleUsersOf(view, directory);
  const [stack, ...otherStacks] = new Set(users.map((service) => stackOf(specOf(view, service))));
  const own = otherStacks.length === 0 ? stack : undefined;
  // `/srv/shop/.my data` gives `my-data`, and in the stack `shop` the volume `shop_my-data`.
  const key = lastNameOf(directory)
    .replace(/[^\w.-]/g, "-")
    .replace(/^[_.-]+/, "");
  const volume = asked || (own ? `${own}_${key}` : key);
  if (!isVolumeName(volume) || parseCopyName(volume)) {
    const rule = "at most 200 of the characters [a-zA-Z0-9][a-zA-Z0-9_.-]";
    throw new SwarmError("InvalidArgument", `invalid volume name ${JSON.stringify(volume.slice(0, 80))}: use ${rule}`);
  }
  const answers = await look([directory, volume]);
  requireFreeName(view, volume, answers);
  const { id: nodeId } = sourceNodeOf(view, directory, users, answers);
  return { directory, volume, nodeId, labels: own ? { [stackLabel]: own } : {} };
}

export interface Converted {
  readonly hostname: string;
  /** Without the jobs. */
  readonly services: readonly Service[];
  readonly composeLines: readonly string[];
}

/** Switches all services of the directory to the finished volume. Their tasks must be stopped. */
export function finishConversion(tx: Transaction, { directory, volume, nodeId }: Conversion): Converted {
  const users = convertibleUsersOf(tx, directory);
  const row = tx.table("volume").get(directory);
  // The tasks are kept stopped by a `move` in the directory's row. Without it, they may have started again.
  if (row?.home !== nodeId || row.move === undefined)
    throw refusal(directory, "its tasks may have run during the last copy");
  requireFreeName(tx, volume, []);
  const specs = users.map((service) => specOf(tx, service));
  for (const service of users)
    putSpec(tx, service, specOf(tx, service), withVolume(specOf(tx, service), directory, volume));
  const { hostname, service, slot } = row;
  const copy = { state: HomeCopyState.PRESENT, mark: "" };
  const nodes = tx.table("node");
  tx.put("volume", firstRowOf(nodes, nodeId, { id: volume, service, slot, copy }));
  // The directory keeps a row without a home, whose `convertedTo` refuses later mounts of the outdated files.
  const left = copyTransitions.homeChanged(row, nodes, { by: "conversion", to: "" });
  tx.put("volume", { ...left, hostname, failure: undefined, convertedTo: volume });
  return {
    hostname: nodeNameById(tx, nodeId),
    services: users.filter((each) => !isJob(specOf(tx, each))),
    composeLines: composeLinesFor(specs, directory, volume),
  };
}

function convertibleUsersOf(view: View, directory: string): readonly Service[] {
  const converted = view.table("volume").get(directory)?.convertedTo;
  if (converted) throw refusal(directory, `it was already converted to the volume ${converted}`);
  const users = [...view.table("service").all()].filter((service) => {
    const spec = specOf(view, service);
    const sources = (spec.task?.container?.mounts ?? [])
      .map(({ source }) => source)
      .filter((source) => isWithin(source, directory));
    if (sources.length === 0) return false;
    const part = sources.find((source) => source !== directory);
    if (part) throw refusal(directory, `${service.name} mounts ${part}, which would be left behind`);
    if (isGlobal(spec)) throw refusal(directory, `the global service ${service.name} uses it on each node`);
    if (canaryCount.of(spec) !== undefined)
      throw refusal(
        directory,
        `all tasks of ${service.name} must change at once, so remove its label ${canaryCount.name} first`,
      );
    return true;
  });
  if (users.length > 0) return users;
  throw new SwarmError(
    "NotFound",
    `no service mounts the directory ${directory}: 'skep service inspect' shows the paths`,
  );
}

function requireFreeName(view: View, volume: string, answers: readonly NodeCopies[]): void {
  const exists = answers.some(({ copies }) => copies?.some(({ name }) => name === volume));
  if (!exists && !view.table("volume").get(volume) && !volumeUsers(view).has(volume)) return;
  throw new SwarmError("AlreadyExists", `volume ${volume} already exists: choose a different name`);
}

/** The one node that has the data: the home, the node of the writers, or the only node with files. */
function sourceNodeOf(view: View, directory: string, users: readonly Service[], answers: readonly NodeCopies[]): Node {
  const row = view.table("volume").get(directory);
  const copyIn = ({ copies }: NodeCopies) => copies?.find(({ name }) => name === directory);
  const used = [...(row?.home ? [row.home] : []), ...users.flatMap(({ id }) => nodesWriting(view, id, directory))];
  const filled = answers.filter(({ copies }) =>
    copies?.some((copy) => copy.name === directory && !isBlankDirectory(copy)),
  );
  const nodeIds = [...new Set(used.length > 0 ? used : filled.map(({ node }) => node.id))];
  const names = listSome(nodeIds.map((id) => nodeNameById(view, id)).sort(), namesMax);
  if (nodeIds.length === 0) throw refusal(directory, "no reachable node has files in it");
  if (nodeIds.length > 1) throw refusal(directory, `it is on ${names}, so run its tasks on one node first`);
  const answer = answers.find(({ node }) => node.id === nodeIds[0]);
  if (answer?.copies === undefined) throw refusal(directory, `its node ${names} is not responding`);
  const copy = copyIn(answer);
  if (copy === undefined || (row && isCopyLost(row))) throw refusal(directory, `its data is missing on ${names}`);
  if (copy.isFile) throw refusal(directory, `it is a file: ${singleFileRemedy}`);
  if (copy.isShared) throw refusal(directory, "it is on a network file system, where other hosts may write to it");
  return answer.node;
}

/** Swaps the directory for the volume. The mount equals that of a Compose file, so the next deploy replaces no task. */
function withVolume(spec: ServiceSpec, directory: string, source: string): ServiceSpec {
  const { task } = spec;
  if (task?.container === undefined) return spec;
  const stack = stackOf(spec);
  const volume = stack === undefined ? undefined : { labels: { [stackLabel]: stack } };
  const mounts = task.container.mounts.map((mount) =>
    mount.source === directory
      ? Mount.fromPartial({ ...mount, type: MountType.VOLUME, source, bind: undefined, files: undefined, volume })
      : mount,
  );
  return { ...spec, task: { ...task, container: { ...task.container, mounts } } };
}

function refusal(directory: string, reason: string): SwarmError {
  return new SwarmError("FailedPrecondition", `directory ${directory} cannot be converted to a volume: ${reason}`);
}
