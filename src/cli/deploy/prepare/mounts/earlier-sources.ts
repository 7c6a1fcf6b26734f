// Keeps a bind mount on its earlier path when a project is deployed from another checkout. `./conf` is another absolute
// path there, and the nodes may have nothing at that path.

import type { Stack } from "../../../../compose/index.ts";
import { isWithin } from "../../../../model/index.ts";
import type { Client } from "../../../client.ts";
import { localContentOf, locatePaths } from "./path-presence.ts";
import { type ProjectPath, withBinds } from "./project-paths.ts";

export async function withEarlierSources<S extends Stack>(
  stack: S,
  paths: readonly ProjectPath[],
  client: Client,
): Promise<S> {
  const moves = paths.flatMap((next) => {
    // The earlier path is the one at which a service gets project files (`present`), or else a checkout on the nodes
    // that it mounts. The latter counts only for a read-only path that this checkout lacks, such as an untracked key.
    const bound = !next.isWritten && localContentOf(next.path) === "nothing" ? next.boundCheckout : undefined;
    const source = next.present?.Files ? next.present.Source : bound;
    return source && source !== next.source ? { next, earlier: { ...next, source } } : [];
  });
  const found = await locatePaths(
    moves.flatMap(({ next, earlier }) => (next.present ? next : [next, earlier])),
    client,
  );
  const exists = (path: ProjectPath) => found(path).some(({ Having }) => Having > 0);
  const mayExist = (path: ProjectPath) =>
    path.present ?? found(path).some(({ Having, Unknown }) => Having + Unknown > 0);
  // The earlier path stays if no node has the new one, and some node has or may have the earlier one.
  const kept = moves
    .flatMap(({ next, earlier }) => (!exists(next) && mayExist(earlier) ? earlier : []))
    .sort((a, b) => b.path.length - a.path.length);
  return withBinds(stack, (mount) => {
    const { Source = "" } = mount;
    const above = kept.find(({ path }) => isWithin(Source, path));
    return above && [{ ...mount, Source: above.source + Source.slice(above.path.length) }];
  });
}
