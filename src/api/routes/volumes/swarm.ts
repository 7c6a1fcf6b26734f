// /skep/v1/volumes: the volumes of all nodes. Docker has no such calls.

import { SwarmError } from "../../../base/index.ts";
import {
  copiesToPrune,
  copiesToRemove,
  encodeVolumeRecord,
  type SwarmVolume,
  type SwarmVolumeCopy,
  type SwarmVolumeList,
  type VolumeRemoval,
  withNestedProblems,
} from "../../../docker/index.ts";
import {
  Deployer,
  findNode,
  isExternalVolume,
  livingProjects,
  nestedVolumes,
  requireForgettable,
  volumeUsers,
} from "../../../manager/control/index.ts";
import { stackIn } from "../../../model/index.ts";
import { changesVolume, filteredByHandler } from "../../access/deployer-rules.ts";
import { isDeployer, permits } from "../../access/permits.ts";
import { type LeaderCall } from "../../call.ts";
import { printable, readBody } from "../../decode/body.ts";
import { Filters } from "../../filters.ts";
import { type ApiResponse, done, jsonText } from "../../http.ts";
import { atLeader, type Route } from "../../route.ts";
import { volumeFilter, volumeFilterKeys } from "../../volumes/filters.ts";
import { keptForAdmin } from "../../volumes/kept-for-admin.ts";
import { removeCopies, rowOf, survey } from "../../volumes/nodes.ts";
import { setHomeAside } from "../../volumes/set-aside.ts";

export const swarmVolumeRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/volumes", ["read", "volume", "view"], list),
  atLeader("GET", "/skep/v1/volume-records", ["read", "volume", "view"], records),
  atLeader("POST", "/skep/v1/volumes/prune", ["remove-copies", "volume", "deploy", filteredByHandler], prune),
  atLeader("GET", "/skep/v1/volumes/{id}", ["read", "volume", "view"], inspect),
  atLeader("DELETE", "/skep/v1/volumes/{id}", ["remove-copies", "volume", "deploy", changesVolume], remove),
  atLeader("POST", "/skep/v1/volumes/{id}/forget", ["forget", "volume", "deploy", changesVolume], forget),
  atLeader("POST", "/skep/v1/volumes/{id}/dismiss", ["dismiss", "volume", "deploy", changesVolume], dismiss),
];

async function list(call: LeaderCall): Promise<ApiResponse> {
  const filters = Filters.parse(call.query.get("filters"), volumeFilterKeys);
  const keep = volumeFilter(call.control.view, filters);
  const names = call.query.all("name");
  const { Volumes, Warnings } = await survey(call, {
    ...(names.length > 0 && { names }),
    measure: call.query.flag("size"),
  });
  return json({ Volumes: keep(Volumes), Warnings } satisfies SwarmVolumeList);
}

/** Asks no node, so it answers at once. */
function records({ control: { view } }: LeaderCall): ApiResponse {
  const users = volumeUsers(view);
  const nested = nestedVolumes(view);
  const namesOf = (id: string) => (users.get(id) ?? []).map(({ service }) => service.name).sort();
  return json(
    [...view.table("volume").all()].map((row) =>
      withNestedProblems(encodeVolumeRecord(row, namesOf(row.id), view), nested),
    ),
  );
}

async function inspect(call: LeaderCall): Promise<ApiResponse> {
  const { volume, warnings } = await find(call);
  if (volume === undefined) throw notFound(call.id, warnings);
  const names = [volume.Name, ...volume.Copies.map(({ Name }) => Name)];
  const { Volumes } = await survey(call, { names, measure: true });
  return json(Volumes.find(({ Name }) => Name === volume.Name) ?? volume);
}

async function remove(call: LeaderCall): Promise<ApiResponse> {
  const { id: name, query, control } = call;
  const node = query.get("node");
  const force = query.flag("force");
  const nodeId = node === "" ? "" : findNode(control.view, node).id;
  const { volume, warnings } = await find(call);
  const copies = volume ? copiesToRemove(volume, rowOf(call, volume), { name, nodeId, force }) : [];
  if (volume && isDeployer(call.rights)) requireOwnCopies(new Deployer(control.view, call.rights), volume);
  if (copies.length === 0) {
    // A forgotten volume may have a row without any copy.
    const hasRow = nodeId === "" && control.view.table("volume").get(name) !== undefined;
    if (hasRow) await control.volumeRecords.dropCopies([{ name, nodeId, mayHaveSetAside: true }]);
    else if (!force) throw notFound(nodeId === "" ? name : `${name} on ${node}`, warnings);
  }
  const { left, notes } = query.flag("setAside") ? await setHomeAside(call, copies) : { left: copies, notes: [] };
  // A deployer may not delete the ways back to earlier data, such as set-aside copies: those are kept for an admin.
  // A copy that only goes along with its volume is no reason to fail.
  const spared = left.filter((copy) => copy.Name !== name && keptForAdmin(call, copy));
  const report = await removeCopies(
    call,
    left.filter((copy) => !spared.includes(copy)),
    volume ? [volume] : [],
  );
  const kept = spared.flatMap((copy) => keptForAdmin(call, copy) ?? []);
  return removal({ ...report, Warnings: [...(nodeId === "" ? warnings : []), ...notes, ...kept, ...report.Warnings] });
}

/** The body's `Copies` limits the prune to the copies that a user has confirmed. */
async function prune(call: LeaderCall): Promise<ApiResponse> {
  const { query, request, control } = call;
  const all = query.flag("all");
  const isDryRun = query.flag("dryRun");
  const keep = volumeFilter(control.view, Filters.parse(query.get("filters"), volumeFilterKeys));
  const body = readBody(request, "VolumePrune");
  const confirmed = new Set(body.objects("Copies").map((copy) => `${copy.text("NodeID")} ${copy.text("Name")}`));
  const { Volumes, Warnings } = await survey(call, { measure: true });
  const matching = new Set(keep(Volumes.filter(permits(call, requireOwnCopies))).flatMap(({ Copies }) => Copies));
  const isWanted = (copy: SwarmVolumeCopy): boolean =>
    matching.has(copy) && (!body.has("Copies") || confirmed.has(`${copy.Node.ID} ${copy.Name}`));
  // A project that is down still needs its external volumes.
  const projects = all ? livingProjects(control.view) : [];
  const evaluated = Volumes.filter(({ Copies }) => Copies.some(isWanted)).map((volume) =>
    copiesToPrune(volume, rowOf(call, volume), all && !projects.some((each) => isExternalVolume(each, volume.Name))),
  );
  const unused = evaluated.flatMap(({ copies }) => copies).filter(isWanted);
  const copies = unused.filter((copy) => !keptForAdmin(call, copy));
  const spared = unused.flatMap((copy) => keptForAdmin(call, copy) ?? []);
  const report = isDryRun ? { Removed: copies, Errors: [] } : await removeCopies(call, copies, Volumes);
  return removal({ ...report, Warnings: [...Warnings, ...spared, ...evaluated.flatMap(({ kept }) => kept)] }, isDryRun);
}

/** Refuses another stack's copies. A copy's label says which stack made it, also after that stack was removed. */
function requireOwnCopies(deployer: Deployer, { Name, Copies }: SwarmVolume): void {
  deployer.requireVolume(Name);
  for (const stack of Copies.flatMap(({ Labels }) => stackIn(Labels) ?? []))
    deployer.requireStack(`volume ${Name}`, stack);
}

function removal(report: VolumeRemoval, isDryRun = false): ApiResponse {
  const logFields = isDryRun ? [] : report.Removed.map(({ Name, Node }) => ({ name: Name, node: Node.Hostname }));
  return { ...json(report), logFields };
}

/** Gives up the volume's data, so that its tasks can start empty. Responds with the record from before the change. */
async function forget({ id: name, query, control, request }: LeaderCall): Promise<ApiResponse> {
  const { view } = control;
  const options = { force: query.flag("force"), home: query.get("home") };
  const row = requireForgettable(view, name, options);
  const services = (volumeUsers(view).get(name) ?? []).map(({ service }) => service.name).sort();
  const before = encodeVolumeRecord(row, services, view);
  if (query.flag("dryRun") || before.Home === undefined) return { ...json(before), logFields: [] };
  await control.volumeRecords.forget(request.id, name, options);
  return { ...json(before), logFields: [{ name, node: before.Home.Hostname }] };
}

/** Clears the problems that the user has seen, such as a failed move or a copy that was left behind. */
async function dismiss(call: LeaderCall): Promise<ApiResponse> {
  await call.control.volumeRecords.dismiss(call.request.id, call.id);
  return { ...done(), logFields: [{ name: call.id }] };
}

/** The path names a volume, or one of its set-aside copies. */
async function find(call: LeaderCall): Promise<{ volume: SwarmVolume | undefined; warnings: readonly string[] }> {
  const has = ({ Name, Copies }: SwarmVolume): boolean =>
    Name === call.id || Copies.some(({ Name }) => Name === call.id);
  // Only a question by name finds an anonymous volume, and reaches a node with too many volumes.
  const [all, named] = await Promise.all([
    survey(call, { measure: false }),
    survey(call, { names: [call.id], measure: false }),
  ]);
  const best = named.Warnings.length < all.Warnings.length || !all.Volumes.some(has) ? named : all;
  return { volume: best.Volumes.find(has), warnings: best.Warnings };
}

function notFound(name: string, notes: readonly string[]): SwarmError {
  return new SwarmError("NotFound", [`get ${printable(name)}: no such volume`, ...notes].join("; "));
}

function json(value: object): ApiResponse {
  return jsonText(JSON.stringify(value));
}
