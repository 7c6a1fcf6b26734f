// Makes a service await a restore point, in the transaction in which any client creates or updates it. The new tasks are
// then held until manager/backups/points has saved the data.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { StackLock } from "../../../gen/skep/v1/releases.ts";
import { isReady, restorePointLabel, stackOf } from "../../../model/index.ts";
import {
  mayWrite,
  pointOwnerOf,
  pointsOf,
  putPoints,
  specOf,
  type Transaction,
  takesPoints,
} from "../../../store/index.ts";
import {
  type Change,
  changeOf,
  dataAtRisk,
  imageIn,
  isSameImage,
  skippedPoints,
  type Writer,
  writersIn,
} from "./data-at-risk.ts";
import { addToRelease } from "./record.ts";
import { isMinor, releaseChanges, Stack } from "./stack.ts";
import { joinUnlockedRelease, openUnlockedRelease, recordRun } from "./unlocked.ts";

const flagReason = "the deploy had --no-restore-point";

/** Call it after the write. `old`: the row before it. `token`: that of the request's lock, or "". */
export function awaitPoint(tx: Transaction, id: string, old: Service | undefined, token: string): void {
  const service = tx.table("service").get(id);
  // A restore point is a copy of the data from before a change. A rollback needs none, and neither does a placeholder,
  // the service without replicas that `compose run` creates.
  if (service === undefined || service.rolledBack || service.isPlaceholder) return;
  // A manager of the release before would drop the points. @compat 0.10
  if (!takesPoints(tx) || !mayWrite(tx, "release.points")) return;
  const spec = specOf(tx, service);
  const stack = new Stack(tx, stackOf(spec) ?? "");
  const lock = tx.table("stackLock").get(stack.name);
  // `own`: this request holds the stack's lock. `deploy`: it does so for a deploy, and not for `compose run`.
  const own = lock?.token === token ? lock : undefined;
  const deploy = own?.isRun ? undefined : own;
  const before = old?.isPlaceholder ? undefined : old;
  const change = service.oneOffOf ? changeOfRun(stack, service) : changeOfService(stack, service, before, deploy);
  // A changed job or a new image may migrate the data.
  const isRisky = change.migrates || change.hasNewImage;
  const others = isRisky ? othersOf(stack, change, deploy) : undefined;
  const volumes = others ? dataAtRisk(tx, [change], others) : [];
  // `docker stack deploy` takes no lock and sends one request for each service. Those requests share one release.
  const hasJoined = !deploy && !service.oneOffOf && joinUnlockedRelease(tx, stack, service, before);
  const awaited = openWaitOf(stack, before);
  if (volumes.length > 0) {
    // A stack's points are stored in a release, the record of one deploy. A service outside of stacks has its own list,
    // which starts afresh unless it is already waiting.
    if (stack.name === "" && !awaited) putPoints(tx, id, []);
    else if (deploy) addToRelease(tx, deploy, service.name);
    // A change beside a deploy or a rollback shares the points of their release.
    else if (stack.name !== "" && !hasJoined && !lock?.release)
      (service.oneOffOf ? recordRun : openUnlockedRelease)(tx, stack, service, before);
    const formerImage = awaited?.formerImage ?? imageIn(change.before);
    setAwaited(tx, id, { volumes, image: imageIn(spec), revision: service.revision, formerImage });
  }
  if (own?.deploy?.skipsPoints) skipPoint(tx, id, flagReason);
  else if (restorePointLabel.of(spec) === "off") skipPoint(tx, id, `${service.name} had ${restorePointLabel.name}=off`);
}

/** For a deploy with --no-restore-point, which may not send the services again that an earlier deploy has left waiting. */
export function skipAwaitedPoints(tx: Transaction, { services }: Stack): void {
  for (const { id } of services.values()) skipPoint(tx, id, flagReason);
}

function changeOfService(stack: Stack, service: Service, before: Service | undefined, deploy?: StackLock): Change {
  const spec = stack.specOf(service);
  const hasMovedTag = deploy?.deploy?.services.some((each) => each.name === service.name && each.hasMovedTag) ?? false;
  const isOtherImage = (image: string | undefined): boolean => !isSameImage(image ?? "", imageIn(spec));
  const oldSpec = before && stack.specOf(before);
  const sent = {
    spec,
    isChanged: hasMovedTag || (oldSpec !== undefined && !isMinor(releaseChanges(oldSpec, spec))),
    hasNewImage:
      hasMovedTag || (isOtherImage(imageIn(oldSpec)) && isOtherImage(openWaitOf(stack, before)?.formerImage)),
  };
  const earlier = stack.releases.filter(({ number }) => number !== deploy?.release);
  return { ...changeOf(stack, sent, before, earlier), id: service.id };
}

/** `compose run` with a new image is a common way to migrate. With the image that has already run, it is any command. */
function changeOfRun(stack: Stack, job: Service): Change {
  const spec = stack.specOf(job);
  const owner = stack.view.table("service").get(job.oneOffOf ?? "");
  const released = stack.releases.map((each) => stack.specIn(each, owner?.name ?? "")).find(Boolean);
  const before = owner && !owner.isPlaceholder ? stack.specOf(owner) : released;
  const ran = openWaitOf(stack, owner)?.formerImage ?? imageIn(before);
  // A service that only ever runs on demand, such as a console, has no earlier image to compare with.
  const migrates = before !== undefined && !isSameImage(ran, imageIn(spec));
  return { id: owner?.id ?? "", spec, before, migrates, hasNewImage: false };
}

/** The service's wait, unless the service has left the image that it was for. */
function openWaitOf(stack: Stack, service: Service | undefined): Service["awaitedPoint"] {
  return service?.awaitedPoint && service.awaitedPoint.image === imageIn(stack.specOf(service))
    ? service.awaitedPoint
    : undefined;
}

/** The services whose data existed before the change. Undefined: the change is part of a first deploy. */
function othersOf(stack: Stack, { before }: Change, deploy: StackLock | undefined): readonly Writer[] | undefined {
  const { view } = stack;
  const earlier = stack.releases.find(({ number }) => number !== deploy?.release);
  if (deploy?.release) return earlier && [...writersIn(stack, earlier), ...writersIn(stack)];
  if (stack.name === "") {
    const all = [...view.table("service").all()].map((each) => ({ id: each.id, spec: stack.specOf(each) }));
    return before && all.filter(({ spec }) => stackOf(spec) === undefined);
  }
  // Docker's first deploy is only a series of creations.
  const runs = ({ id }: Writer): boolean => [...view.table("task").by("service", id)].some(isReady);
  const present = writersIn(stack);
  return before || earlier || present.some(runs) ? [...writersIn(stack, earlier), ...present] : undefined;
}

function setAwaited(tx: Transaction, id: string, awaitedPoint: Service["awaitedPoint"]): void {
  const service = tx.table("service").get(id);
  if (service) tx.put("service", { ...service, awaitedPoint });
}

function skipPoint(tx: Transaction, id: string, reason: string): void {
  const service = tx.table("service").get(id);
  if (service?.awaitedPoint === undefined) return;
  const owner = pointOwnerOf(tx, service);
  const points = pointsOf(tx, owner);
  // A point has a `phase` while it is still being taken.
  const lacking = service.awaitedPoint.volumes.filter(
    (volume) => !points.some((each) => each.volume === volume && !each.phase),
  );
  // The tasks start now, so a point that is still being taken may come too late.
  const kept = points.filter(({ volume, phase }) => !phase && !lacking.includes(volume));
  if (lacking.length > 0) putPoints(tx, owner, [...kept, ...skippedPoints(lacking, reason)]);
  setAwaited(tx, id, undefined);
}
