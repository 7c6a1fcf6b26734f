// `ports`: the long form, and `[[IP:]PUBLISHED:]TARGET[/PROTOCOL]` with ranges.
import { portMax, portRange, splitShortPort } from "../../base/index.ts";
import { portsMax } from "../../model/index.ts";
import { refuse } from "../messages.ts";
import { itemsOf, list, scalar, scalarText, type Tree, textAt, toTree, withDefaults } from "../tree.ts";
import { type Context, preprocessed, refuseValue, type Shape, setOf, silentlyIgnored, struct } from "./shape.ts";
import { address, integer, oneOf, single, text } from "./values.ts";

/** What each port of a range costs of the budget that limits how far a file may expand. */
const valuesPerPort = 4;

const longPort = struct(
  {
    name: text,
    mode: oneOf("ingress", "host"),
    host_ip: address,
    target: integer(1, portMax),
    published: single(`a port up to ${portMax} or a range, such as 8080 or 8080-8082`, (typed) => {
      const range = portRange(typed || "0");
      return range && (range.length === 1 ? range.first : typed);
    }),
    protocol: oneOf("tcp", "udp", "sctp"),
    app_protocol: silentlyIgnored(),
  },
  { required: ["target"] },
);

const port: Shape = {
  outline: { ...longPort.outline, values: "a mapping, or a string in the short syntax" },
  expand: (tree, context) => {
    const { first, length } = toPortRun(tree);
    context.budget.spend(tree.place, 0, (length + publishedPort(first)) * valuesPerPort);
    const long = withDefaults(longPort.expand(first, context), { protocol: "tcp", mode: "ingress" });
    if (length === 1) return long;
    const target = Number(textAt(long, "target"));
    const published = textAt(long, "published");
    const all = rangeOffsets(length, context).map((at) => {
      const entries = new Map(long.entries).set("target", scalar(tree.place, target + at));
      if (published !== undefined) entries.set("published", scalar(tree.place, Number(published) + at));
      return { ...long, entries };
    });
    return list(tree.place, all);
  },
};

/** The ports of a range, as distances from its first port. */
export function rangeOffsets(length: number, { shortensRanges }: Context): readonly number[] {
  return shortensRanges && length > 2 ? [0, length - 1] : Array.from({ length }, (_, at) => at);
}

const identityKeys = ["host_ip", "published", "target", "protocol"];

const portSet = setOf(
  port,
  (each) =>
    scalarText(each) ??
    identityKeys
      .map((key) => textAt(each, key))
      .filter((part) => part !== undefined)
      .join(":"),
);

/** Refuses too many ports before any range is written out. The same range on a second address counts once. */
export const ports = preprocessed(portSet, (tree) => {
  const counts = new Map<string, number>();
  for (const item of tree.kind === "scalar" ? [tree] : itemsOf(tree)) {
    const typed = scalarText(item) ?? textAt(item, "published") ?? "";
    // Only ranges are counted, and not one that still has a variable or that `!reset` removes.
    if (!typed.includes("-") || typed.includes("$") || item.tag === "!reset") continue;
    const { first, length } = toPortRun(item);
    const key = [length, ...["published", "target", "protocol"].map((each) => textAt(first, each))].join();
    counts.set(key, Math.max(length, publishedPort(first)));
  }
  const count = [...counts.values()].reduce((sum, each) => sum + each, 0);
  if (count <= portsMax) return tree;
  return refuse(tree.place, `${count} ports exceed the limit of ${portsMax} for a service. Use network_mode: host.`);
});

/** The number of ports in the `published` range; 0 without one. */
const publishedPort = (long: Tree): number => portRange(textAt(long, "published") ?? "")?.length ?? 0;

/** Ports with consecutive targets, by the long form of the first port. */
interface PortRun {
  readonly first: Tree;
  readonly length: number;
}

const toPortRun = (tree: Tree): PortRun => (tree.kind === "mapping" ? { first: tree, length: 1 } : shortPorts(tree));

function shortPorts(tree: Tree): PortRun {
  const [numbers = "", protocol] = (scalarText(tree) ?? "").trim().split(/\/(.*)/s);
  const parts = splitShortPort(numbers);
  const targets = portRange(parts.target);
  const published = parts.published || undefined;
  const outer = portRange(published ?? "0");
  if (targets === undefined || outer === undefined) {
    refuseValue(tree, `[[IP:]PUBLISHED:]TARGET[/PROTOCOL] with ports up to ${portMax}, such as "8080:80"`);
  }
  // `8080-8081:80-81` pairs the ports one by one. With a single target, as in `8080-8089:80`, the range stays whole.
  const isPaired = published !== undefined && targets.length > 1;
  if (isPaired && outer.length !== targets.length) refuseValue(tree, "two ranges of the same length");

  const first = {
    host_ip: parts.ip || undefined,
    target: targets.first,
    published: isPaired ? outer.first : published,
    protocol: protocol || undefined,
  };
  return { first: toTree(tree.place, first), length: targets.length };
}
