// The frontends through which the node's proxy reaches the tasks of a site.

import type { NetworkEndpoint } from "../../../gen/skep/v1/dispatcher.ts";
import type { HiddenPort } from "../../../gen/skep/v1/objects.ts";
import type { Preference } from "./zones.ts";

export interface InternalFrontend {
  readonly port: number;
  readonly backends: readonly { readonly taskId: string; readonly ip: string; readonly port: number }[];
}

/**
 * The frontends of a site's internal ports. Canaries and old tasks are two *sides*, each with its own port. A side
 * without tasks gets those of the other side, because a proxy learns of a promotion later than the balancer.
 */
export function internalFrontends(
  ports: readonly HiddenPort[],
  serving: readonly NetworkEndpoint[],
  prefer: Preference = (tasks) => tasks,
): readonly InternalFrontend[] {
  const sideOf = (isCanary: boolean): readonly NetworkEndpoint[] => {
    const side = serving.filter(({ routed }) => (routed?.isCanary ?? false) === isCanary);
    return side.length > 0 ? side : serving;
  };
  const targets = ports.map(({ target }) => target);
  return ports.flatMap(({ target, port, canaryPort }) => {
    const frontend = (number: number, tasks: readonly NetworkEndpoint[]): InternalFrontend => ({
      port: number,
      backends: prefer(tasks).map(({ taskId, ip, routed }) => ({
        taskId,
        ip,
        port: ownPort(target, targets, routed?.ports ?? []),
      })),
    });
    return canaryPort ? [frontend(port, sideOf(false)), frontend(canaryPort, sideOf(true))] : [frontend(port, serving)];
  });
}

/** While an update changes the port of a route, the old tasks get their requests on the old port. */
function ownPort(target: number, targets: readonly number[], own: readonly number[]): number {
  // The task's `own` ports that are no target any more pair up, in order, with the targets that the task lacks.
  const place = targets.filter((each) => !own.includes(each)).indexOf(target);
  return own.filter((each) => !targets.includes(each))[place] ?? target;
}
