// What changes too often for a reload: the tasks of sticky services, and the node's health. The daemon writes both into
// one map of the running process.

import type { LiveState } from "./proxy.ts";
import { cookieLines, has, refuse } from "./syntax.ts";

export const liveFile = "live.map";
const isHealthCheck = "{ path /.well-known/skep/health }";

/** A load balancer may ask with any name. */
export const healthRules = [
  `${refuse(503, "This node cannot reach the tasks.")} if ${isHealthCheck} { str(cut-off),map_str(${liveFile}) -m found }`,
  `${refuse(200, "ok")} hdr cache-control no-store if ${isHealthCheck}`,
];

/**
 * Writes the map. `PORT` (`hidden`) is the load balancer's port for a sticky service, and maps to the number of its
 * tasks. `PORT/2` maps to the cookie of the third task, and `PORT:COOKIE` to the port that reaches only that task.
 */
export function liveLines({ isCutOff, tasks }: LiveState): readonly string[] {
  const ofTasks = [...tasks].flatMap(([hidden, all]) => {
    const near = all.filter(({ isDistant }) => !isDistant);
    return [
      `${hidden} ${near.length}`,
      ...near.flatMap(({ cookie, port }, at) => [`${hidden}/${at} ${cookie}`, `${hidden}:${cookie} ${port}`]),
      // A task in another zone only keeps the sessions that it has.
      ...all.flatMap(({ cookie, port, isDistant }) => (isDistant ? `${hidden}:${cookie} ${port}` : [])),
    ];
  });
  return [...(isCutOff ? ["cut-off true"] : []), ...ofTasks];
}

/** Writes the lines of a backend that send a request to the task of its cookie, through the server `chosen`. */
export function stickyLines(serviceId: string, internalPort: number): readonly string[] {
  // Services on one name must not share a cookie.
  const cookie = `skep_task_${serviceId.slice(0, 8)}`;
  const find = (mark: string, name: string): string =>
    `str(${internalPort}${mark}),concat(,txn.${name}),map_str(${liveFile})`;
  const rules = [
    `set-var(txn.task) req.cook(${cookie})`,
    `set-var(txn.port) ${find(":", "task")}`,
    // Without a valid cookie, a random task is chosen, and the response sets its cookie.
    `set-var(txn.count) str(${internalPort}),map_str(${liveFile}) if !${has("port")}`,
    `set-var(txn.place) rand,mod(txn.count) if ${has("count")}`,
    `set-var(txn.new_task) ${find("/", "place")} if ${has("place")}`,
    `set-var(txn.port) ${find(":", "new_task")} if ${has("new_task")}`,
    `set-dst-port var(txn.port) if ${has("port")}`,
  ];
  return [
    ...rules.map((rule) => `http-request ${rule}`),
    ...cookieLines(cookie, "new_task"),
    `use-server chosen if ${has("port")}`,
  ];
}
