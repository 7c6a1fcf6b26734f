// Serves `docker stop`, `start` and `restart` for one Compose container when its whole service cannot be stopped: on a
// worker, or for one of several replicas. The node keeps the task, but does not restart its container until `docker
// start`.

import { sleep } from "../base/index.ts";
import { listTasks } from "./container-names.ts";
import { type ApiRequest, type ApiResponse, done, errorResponse } from "./http.ts";
import type { ApiModules } from "./modules.ts";

export const heldActions = ["stop", "start", "restart"];

/** The time that `docker start` waits for a container that its node has kept stopped. */
const startWaitMs = 2 * 60_000;
const pollMs = 100;

/** `toEngine` sends the engine an action for the container. The caller must be allowed to do that. */
export async function changeHold(
  {
    action,
    containerId,
    request,
  }: { readonly action: string; readonly containerId: string; readonly request: ApiRequest },
  toEngine: (action: string) => Promise<ApiResponse>,
  modules: ApiModules,
): Promise<ApiResponse> {
  const { node, clock } = modules;
  const setHold = async (isHeld: boolean) => node.setHold?.(containerId, isHeld, new AbortController().signal);
  // A *hold* keeps the node from restarting the container, and `setHold` returns whether it changed anything. `stop`
  // and `restart` set the hold, and then stop the container.
  if (action !== "start" && (await setHold(true))) {
    const stopped = await toEngine("stop");
    if (stopped.status >= 400) await setHold(false);
    if (stopped.status >= 400 || action === "stop") return stopped;
  }
  // Without a hold to end, the engine gets the action as it is. Otherwise the node starts the container again, and the
  // loop waits for that.
  if (action === "stop" || !(await setHold(false))) return toEngine(action);
  for (
    const endMs = clock.monotonic() + startWaitMs;
    clock.monotonic() < endMs;
    await sleep(clock, pollMs, request.closed())
  )
    if ((await listTasks(modules)).some(({ Id, State }) => Id === containerId && State === "running")) return done(204);
  return errorResponse(500, "the container has not started: see 'skep compose ps'");
}
