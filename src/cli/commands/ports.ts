// Published ports as text, with neighbouring ones joined: `*:9000-9001->90-91/udp`.
import { type PortConfig, type ServiceOverview } from "../../docker/index.ts";

interface Range {
  readonly address: string;
  readonly protocol: string;
  readonly published: number;
  readonly target: number;
  readonly length: number;
}

export function portRanges(ports: readonly PortConfig[]): string[] {
  const sorted = ports.toSorted(byProtocolAndPort);
  const ranges: Range[] = [];
  for (const port of sorted) {
    const { address, protocol, published, target } = portNumbers(port);
    const last = ranges.at(-1);
    const extends_ =
      last !== undefined &&
      last.address === address &&
      last.protocol === protocol &&
      published === last.published + last.length &&
      target === last.target + last.length;
    if (last !== undefined && extends_) ranges[ranges.length - 1] = { ...last, length: last.length + 1 };
    else ranges.push({ address, protocol, published, target, length: 1 });
  }
  return ranges.map(rangeText);
}

export function portText(port: PortConfig): string {
  return rangeText({ ...portNumbers(port), length: 1 });
}

function portNumbers(port: PortConfig): Omit<Range, "length"> {
  const address = port.HostIP?.includes(":") ? `[${port.HostIP}]` : port.HostIP || "*";
  return {
    address,
    protocol: port.Protocol || "tcp",
    published: port.PublishedPort ?? 0,
    target: port.TargetPort ?? 0,
  };
}

function byProtocolAndPort(a: PortConfig, b: PortConfig): number {
  const left = portNumbers(a);
  const right = portNumbers(b);
  if (left.protocol !== right.protocol) return left.protocol < right.protocol ? -1 : 1;
  return left.published - right.published || left.target - right.target;
}

function rangeText({ address, protocol, published, target, length }: Range): string {
  const span = (first: number): string => (length === 1 ? `${first}` : `${first}-${first + length - 1}`);
  return `${address}:${span(published)}->${span(target)}/${protocol}`;
}

/** The ways to a service on the dashboards: its sites, and then its ports. */
export function entrances({ URLs = [], Ports }: Pick<ServiceOverview, "URLs" | "Ports">): readonly string[] {
  return [...URLs, ...portRanges(Ports)];
}
