// Keeps a rename by Docker's `stack deploy --prune` from starting a service without its anonymous volume.
//
// Docker's CLI removes the old service before it sends the new one, so the two never meet in one request. The removal
// marks the retained volumes with the image, and a new service of the stack with that image is refused. A mark ends when
// the old name returns, or when a new service mounts the volume or accepts the loss.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { acceptFindings, acceptsEmptyVolumes, allMountsOf, isJob, stackOf } from "../../../model/index.ts";
import { type KeptVolume, keptVolumesOf, type Transaction } from "../../../store/index.ts";
import { imageKeyOf } from "./second-writers.ts";
import { accept } from "./unnamed.ts";

export function markPrunedVolumes(tx: Transaction, spec: ServiceSpec): void {
  if (isJob(spec) || acceptsEmptyVolumes(spec.annotations?.labels)) return;
  for (const row of keptVolumesOf(tx, spec))
    tx.put("volume", { ...row, keptAt: { ...row.keptAt, prunedImage: imageKeyOf(spec) } });
}

/** Call it for each new service. `isHistory`: the spec has run before, so it is not refused. */
export function settlePrunedVolumes(tx: Transaction, spec: ServiceSpec, isHistory: boolean): void {
  const stack = stackOf(spec);
  if (stack === undefined || isJob(spec)) return;
  const { name: service = "", labels } = spec.annotations ?? {};
  const marked = [...tx.table("volume").by("pruned", stack)].filter((row): row is KeptVolume => !!row.keptAt);
  if (marked.length === 0) return;
  // With entries in `from`, the files are still in those other volumes, so mounting this one would not bring them.
  const isMounted = ({ id, keptAt }: KeptVolume): boolean =>
    keptAt.from.length === 0 && allMountsOf(spec).some(({ source }) => source === id);
  // A service that has retained volumes under its own name is coming back, so it is not a renamed one.
  const own = keptVolumesOf(tx, spec);
  const others = own.length > 0 || isHistory ? [] : marked;
  const ofImage = others.filter(({ keptAt }) => keptAt.prunedImage === imageKeyOf(spec));
  const taken = others.filter(isMounted);
  // `owed` are the volumes that this service must mount. If several removed services had its image, a volume that it
  // mounts tells which of them it replaces. If it mounts none, it owes all of them.
  const owed = ofImage.filter(
    ({ keptAt }) => taken.length === 0 || taken.some((each) => each.keptAt.service === keptAt.service),
  );
  if (!acceptsEmptyVolumes(labels))
    acceptFindings(owed.filter((row) => !isMounted(row)).map((row) => refusal(service, row)));
  for (const row of new Set([...own, ...taken, ...owed]))
    tx.put("volume", { ...row, keptAt: { ...row.keptAt, prunedImage: undefined } });
}

function refusal(service: string, { id, keptAt: { service: former, path, from } }: KeptVolume) {
  const keep =
    from.length === 0
      ? `to keep them, mount the volume ${id} at ${path}, as an external volume`
      : `to keep them, first deploy ${former} again, with a new named volume there`;
  return {
    service,
    text: `${service} would start without the files that the removed service ${former} wrote at ${path}`,
    remedies: [keep, accept],
  };
}
