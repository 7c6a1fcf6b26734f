// `ports`: the long form, and `[[IP:]PUBLISHED:]TARGET[/PROTOCOL]` with ranges.
import { list, type Tree, textAt, textOf, treeOf, withDefaults } from "../tree.js";
import { ignored, refuseValue, type Shape, setOf, struct } from "./shape.js";
import { address, integer, oneOf, single, text } from "./values.js";

const portMax = 65_535;
const valuesPerPort = 4;

const longPort = struct(
  {
    name: text,
    mode: oneOf("ingress", "host"),
    host_ip: address,
    target: integer(1, portMax),
    published: single(`a port up to ${portMax} or a range, as 8080 or 8080-8082`, (typed) => {
      const range = portRange(typed || "0");
      return range && (range.length === 1 ? range.first : typed);
    }),
    protocol: oneOf("tcp", "udp", "sctp"),
    app_protocol: ignored("the port carries any protocol"),
  },
  { required: ["target"] },
);

const port: Shape = {
  expand: (tree, context) => {
    const all = tree.kind === "mapping" ? [tree] : shortPorts(tree);
    const published = portRange(textAt(all[0], "published") ?? "")?.length ?? 0;
    context.budget.spend(tree.place, 0, (all.length + published) * valuesPerPort);
    return list(
      tree.place,
      all.map((each) => withDefaults(longPort.expand(each, context), { protocol: "tcp", mode: "ingress" })),
    );
  },
};

export const ports = setOf(
  port,
  (each) =>
    textOf(each) ?? ["host_ip", "published", "target", "protocol"].flatMap((key) => textAt(each, key) ?? []).join(":"),
);

export function portRange(typed: string): { readonly first: number; readonly length: number } | undefined {
  const [, from, to = from] = /^(\d+)(?:-(\d+))?$/.exec(typed) ?? [];
  const [first, last] = [Number(from), Number(to)];
  return first <= last && last <= portMax ? { first, length: last - first + 1 } : undefined;
}

function shortPorts(tree: Tree): readonly Tree[] {
  const [numbers = "", protocol] = (textOf(tree) ?? "").trim().split(/\/(.*)/s);
  const parts = numbers.split(":");
  const targets = portRange(parts.pop() ?? "");
  const published = parts.pop() || undefined;
  const outer = portRange(published ?? "0");
  if (targets === undefined || outer === undefined) {
    refuseValue(tree, `[[IP:]PUBLISHED:]TARGET[/PROTOCOL] with ports up to ${portMax}, as "8080:80"`);
  }
  const isPaired = published !== undefined && targets.length > 1;
  if (isPaired && outer.length !== targets.length) refuseValue(tree, "two ranges of the same length");
  const ip = parts.join(":").replace(/^\[(.*)\]$/, "$1") || undefined;
  return Array.from({ length: targets.length }, (_, at) =>
    treeOf(tree.place, {
      host_ip: ip,
      target: targets.first + at,
      published: isPaired ? outer.first + at : published,
      protocol,
    }),
  );
}
