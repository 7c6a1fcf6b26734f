// Asks the nodes which data is lost. loss.ts interprets their answers.

import { type Clock } from "../../../base/index.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import type { NodeVolumes } from "../../../model/index.ts";
import { isBindDirectory, type NodeCopies } from "../../../model/index.ts";
import { type View } from "../../../store/index.ts";
import { type Loss, lossOf } from "./loss.ts";

/** The names in one request. */
const namesMax = 100;

export interface SearchModules {
  readonly store: View;
  readonly clock: Clock;
  readonly volumes: Pick<NodeVolumes, "list">;
}

/** Only the copies of volumes in doubt are measured, because that takes time. */
export async function findLosses({
  store,
  volumes,
  clock,
}: SearchModules): Promise<readonly (readonly [Volume, Loss])[]> {
  const lossesIn = (names: readonly string[], answers: readonly NodeCopies[]) =>
    names.flatMap((name) => {
      const row = store.table("volume").get(name);
      const loss = row && lossOf(store, row, answers, clock.now());
      return loss ? [[row, loss] as const] : [];
    });
  const all = [...store.table("volume").all()].map(({ id }) => id).sort();
  const directories = all.filter(isBindDirectory);
  const named = all.filter((id) => !isBindDirectory(id));
  const doubtful = [
    ...lossesIn(named, await volumes.list({})),
    ...(directories.length > 0 ? lossesIn(directories, await volumes.list({ names: directories })) : []),
  ].map(([{ id }]) => id);
  const losses: (readonly [Volume, Loss])[] = [];
  for (let at = 0; at < doubtful.length; at += namesMax) {
    const names = doubtful.slice(at, at + namesMax);
    losses.push(...lossesIn(names, await volumes.list({ names, measure: true })));
  }
  return losses;
}
