// `--publish [IP:]8080:80/udp`, port ranges, or `published=8080,target=80,mode=host,host_ip=IP`.
import { isAddress, portRange, splitShortPort } from "../../base/index.ts";
import type { PortConfig, PortProtocol, PublishMode } from "../../docker/index.ts";
import { parseUint } from "./basic.ts";
import { type Flag, repeated } from "./flag.ts";
import { csvFields } from "./pairs.ts";

export function ports(usage: string, options: { readonly short?: string } = {}): Flag<readonly PortConfig[]> {
  return repeated("port", parsePublish, usage, options);
}

/** Checks each value, and keeps it as it was typed. */
export function portTexts(usage: string): Flag<readonly string[]> {
  return repeated("port", (text) => (parsePublish(text).length > 0 ? [text] : []), usage);
}

const protocols: readonly string[] = ["tcp", "udp", "sctp"];

/** @throws Error with docker's text */
export function parsePublish(text: string): readonly PortConfig[] {
  return /\w=\w/.test(text) ? [parseLong(text)] : parseShort(text);
}

function parseLong(text: string): PortConfig {
  let protocol = "tcp";
  let mode = "ingress";
  let ip = "";
  let target = 0;
  let published = 0;
  for (const field of csvFields(text)) {
    const [key = "", ...rest] = field.toLowerCase().split("=");
    if (rest.length === 0) throw new Error(`invalid field: ${field}`);
    const value = rest.join("=");
    if (key === "protocol") protocol = oneOf(value, protocols, `invalid protocol value '${value}'`);
    else if (key === "mode") mode = publishMode(value);
    else if (key === "host_ip") ip = hostIp(value);
    else if (key === "target") target = longPort("target", value);
    else if (key === "published") published = longPort("published", value);
    else throw new Error(`invalid field key: ${key}`);
  }
  if (target === 0) throw new Error("missing mandatory field 'target'");
  return portConfig(protocol, target, published, mode, ip);
}

function publishMode(value: string): string {
  return oneOf(value, ["ingress", "host"], `invalid publish mode value (${value}): must be either 'ingress' or 'host'`);
}

function oneOf(value: string, allowed: readonly string[], why: string): string {
  if (!allowed.includes(value)) throw new Error(why);
  return value;
}

function longPort(name: string, value: string): number {
  try {
    return parseUint(value, 16, 10);
  } catch {
    const why = /^\d+$/.test(value) ? "value out of range" : "invalid syntax";
    throw new Error(`invalid ${name} port (${value}): value must be an integer: ${why}`);
  }
}

function parseShort(text: string): readonly PortConfig[] {
  const { ip, published: host, target: container } = splitShortPort(text);
  const slash = container.indexOf("/");
  const numbers = slash < 0 ? container : container.slice(0, slash);
  const protocol = (slash < 0 ? "tcp" : container.slice(slash + 1)).toLowerCase();
  if (ip !== "") hostIp(ip);
  if (numbers === "") throw new Error(`no port specified: ${text}<empty>`);
  const targets = range(numbers, "containerPort");
  const published = host === "" ? [] : range(host, "hostPort");
  if (host !== "" && targets.length !== published.length && targets.length !== 1) {
    throw new Error(`invalid ranges specified for container and host Ports: ${numbers} and ${host}`);
  }
  oneOf(protocol, protocols, `invalid proto: ${protocol}`);
  if (published.length > targets.length)
    return published.map((port) => portConfig(protocol, targets[0] ?? 0, port, "ingress", ip));
  return targets.map((target, index) => portConfig(protocol, target, published[index] ?? 0, "ingress", ip));
}

function hostIp(text: string): string {
  if (isAddress(text)) return text;
  throw new Error(`invalid IP address: ${text}`);
}

function range(text: string, name: string): number[] {
  const ports = portRange(text);
  if (!ports) throw new Error(`invalid ${name}: ${text}`);
  return Array.from({ length: ports.length }, (_, index) => ports.first + index);
}

function portConfig(protocol: string, target: number, published: number, mode: string, ip: string): PortConfig {
  return {
    Protocol: protocol as PortProtocol,
    TargetPort: target,
    ...(published === 0 ? {} : { PublishedPort: published }),
    PublishMode: mode as PublishMode,
    ...(ip === "" ? {} : { HostIP: ip }),
  };
}
