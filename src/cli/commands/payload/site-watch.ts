// Watches the sites after a rotation. A task with a wrong password usually runs, and only its responses tell.

import { escapeControls } from "../../../base/index.ts";
import { type Service, type SiteRoute, stackLabel } from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { warn } from "../../io.ts";
import { readyLine } from "../../progress/sites.ts";
import { retryDuringOutage } from "../../progress/wait.ts";

/**
 * The time that `secret rotate` and `config rotate` watch the responses of sites. The leader ignores the first seconds
 * of a new task, and a proxy reports every 2 s.
 */
const watchMs = 10_000;

/**
 * Prints the state of the sites of these services, and warns of each site in their stacks that fails. `advice` follows
 * such a warning.
 */
export async function watchSites(
  serviceIds: ReadonlySet<string>,
  { print, advice }: { readonly print: (line: string) => void; readonly advice: readonly string[] },
  { client, io }: CommandContext,
): Promise<void> {
  // A script gets only the lines of the sites, which it may read from the end of the output.
  const note = (line: string): void => (io.stdout.isTerminal ? print(line) : undefined);
  await untilInterrupted(io, async (signal) => {
    const get = <T>(path: string) => retryDuringOutage(() => client.get<readonly T[]>(path, { signal }), io, signal);
    const all = await get<SiteRoute>("/skep/v1/sites");
    if (all.length === 0) return;
    const related = withStacks(serviceIds, await get<Service>("/services"));
    const isWatched = ({ ServiceID, State }: SiteRoute): boolean => related.has(ServiceID) && State !== "stopped";
    if (all.some(isWatched)) {
      note(`watching the sites for ${watchMs / 1_000} seconds`);
      await io.sleep(watchMs, signal);
    }
    const routes = await get<SiteRoute>("/skep/v1/sites");
    const failing = routes.filter((route) => isWatched(route) && isFailing(route));
    for (const route of routes.filter((each) => serviceIds.has(each.ServiceID) && !failing.includes(each))) {
      print(readyLine(route));
      if (isWatched(route) && route.Requests?.PerSecond === 0)
        note(`${route.URL} has had no request since, so check that it works`);
    }
    if (failing.length === 0) return;
    warn(
      failing.map(({ URL, Fault }) => escapeControls(`${URL} does not work: ${Fault?.Reason}`)),
      io,
    );
    for (const line of advice) io.stderr.write(`${line}\n`);
  });
}

/** `unconfirmed` means that a node has not confirmed the route. That is no failure, because a host may just be off. */
function isFailing({ State, Fault }: SiteRoute): boolean {
  const isBroken = State === "failed" || State === "degraded";
  return isBroken && Fault?.Kind !== "unconfirmed";
}

/** Adds the other services of their stacks, because a site can fail although only its database has the new version. */
function withStacks(ids: ReadonlySet<string>, services: readonly Service[]): ReadonlySet<string> {
  const stackOf = ({ Spec }: Service) => Spec.Labels?.[stackLabel];
  const stacks = new Set(services.filter(({ ID }) => ids.has(ID)).flatMap((each) => stackOf(each) || []));
  const neighbours = services.filter((each) => stacks.has(stackOf(each) ?? ""));
  return new Set([...ids, ...neighbours.map(({ ID }) => ID)]);
}
