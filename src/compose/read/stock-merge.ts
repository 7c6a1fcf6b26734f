// Merges two files as `docker stack deploy` does. Skep imitates this only to name what a deploy changes.
// *Stock* stands for that unmodified Docker CLI.
import { project } from "../schema/project.ts";
import { merge } from "../schema/shape.ts";
import {
  child,
  entriesOf,
  isNull,
  itemsOf,
  list,
  mapChildren,
  scalarText,
  type Tree,
  textAt,
  withKeys,
} from "../tree.ts";

export function stockMerge(base: Tree, over: Tree): Tree {
  const merged = merge(project, base, over);
  const services = child(merged, "services");
  const revised = (service: Tree, key: string): Tree => {
    const [before, after] = [base, over].map((file) => child(child(file, "services"), key));
    return before && after ? stockService(service, before, after) : service;
  };
  return withKeys(merged, { services: services && mapChildren(services, revised) });
}

/** The lists in which the last item with the same value of this key wins. */
const identities = new Map([
  ["ports", "published"],
  ["secrets", "source"],
  ["configs", "source"],
]);

const joinedLists: ReadonlySet<string> = new Set(["dns", "dns_search", "extra_hosts"]);

function stockService(merged: Tree, base: Tree, over: Tree): Tree {
  return mapChildren(merged, (value, key) => {
    const before = child(base, key);
    const after = child(over, key);
    if (before === undefined || after === undefined) return value;
    const identity = identities.get(key);
    if (identity !== undefined) {
      const items = new Map(itemsOf(joinLists(before, after)).map((item) => [textAt(item, identity), item]));
      return list(value.place, [...items.values()]);
    }
    if (joinedLists.has(key)) return joinLists(before, after);
    if (key === "environment") {
      // A variable that the later file leaves empty keeps its earlier value.
      const kept = entriesOf(before).filter(([name]) => isEmpty(child(after, name)));
      return withKeys(value, Object.fromEntries(kept));
    }
    if (key === "healthcheck") {
      const first = child(before, "test");
      const second = child(after, "test");
      if (first && second) return withKeys(value, { test: joinLists(first, second) });
    }
    // A later file cannot clear a value, or set it to false.
    const isOff = after.kind === "scalar" && after.value === false;
    return isOff || isEmpty(after) ? before : value;
  });
}

const joinLists = (one: Tree, other: Tree): Tree => list(other.place, [...itemsOf(one), ...itemsOf(other)]);

function isEmpty(tree: Tree | undefined): boolean {
  if (tree === undefined) return false;
  return isNull(tree) || scalarText(tree) === "";
}
