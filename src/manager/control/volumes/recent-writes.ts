// Has the nodes check at once whether tasks have written their anonymous volumes, before a change is validated. A node
// otherwise looks only periodically, so the change could drop a volume that was just written.

import { type Clock, sleep } from "../../../base/index.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import type { NodeVolumes } from "../../../model/index.ts";
import { nameKey, startedTasksOf, unnamedVolumesOf, type View } from "../../../store/index.ts";

/** Time that a change waits for the nodes to report recent writes to anonymous volumes. */
const waitMaxMs = 5_000;
const pollMs = 20;

/** Resolves once the statuses of the services' tasks include every write made before this call. */
export async function awaitRecentWrites(
  view: View,
  specs: readonly ServiceSpec[],
  { volumes, clock }: { readonly volumes: Pick<NodeVolumes, "list"> | undefined; readonly clock: Clock },
  signal: AbortSignal,
): Promise<void> {
  const services = specs.flatMap(({ annotations }) => [
    ...view.table("service").by("name", nameKey(annotations?.name ?? "")),
  ]);
  const unwritten = () =>
    services
      .flatMap(({ id }) => startedTasksOf(view, id))
      .flatMap((task) =>
        unnamedVolumesOf(task).flatMap(({ name, isWritten }) => (isWritten ? [] : { name, nodeId: task.nodeId })),
      );
  const asked = unwritten();
  if (asked.length === 0 || volumes === undefined) return;
  const endMs = clock.monotonic() + waitMaxMs;
  const query = { names: asked.map(({ name }) => name), nodeIds: asked.map(({ nodeId }) => nodeId) };
  const responses = await volumes.list({ ...query, searchesWrites: true, withinMs: waitMaxMs });
  const written = new Set(
    responses.flatMap(({ copies = [] }) => copies.flatMap(({ name, isWritten }) => (isWritten ? name : []))),
  );
  // The nodes also report these writes in their tasks' statuses. Wait until those have reached the store.
  while (unwritten().some(({ name }) => written.has(name)) && clock.monotonic() < endMs)
    await sleep(clock, pollMs, signal);
}
