// What each `-rm` flag of `service update` can remove, and the texts that name it. removals.ts has the rules.
//
// For example, the mount `shop_data:/data` is an entry with the name `/data`. The texts `/data/` and `data:/data` are
// other spellings of it (`is`). The text `shop_data` only `resembles` it.

import { posix } from "node:path";
import { parseIpv6 } from "../../../base/index.ts";
import type { ContainerSpec, FileTarget, PortConfig, ServiceSpec } from "../../../docker/index.ts";
import { sidecarLabel } from "../../../model/index.ts";
import { cut } from "../../flags/pairs.ts";
import { parsePublish } from "../../flags/publish.ts";
import type { UpdateValues } from "./update-flags.ts";

export interface Entry {
  /** The value with which the flag removes it. */
  readonly name: string;
  /** Whether the text is another spelling of `name`, which can mean nothing else. */
  readonly is?: (text: string) => boolean;
  /** Whether the text is some other property of it, such as the source of a mount. */
  readonly resembles?: (text: string) => boolean;
}

export interface Removable {
  readonly noun: string;
  /** Such an entry lets the tasks reach something, or lets somebody reach them. */
  readonly givesAccess?: boolean;
  /** The flag that users confuse with this one. */
  readonly neighbour?: RemovalFlag;
  /** The flag that sets such an entry with `NAME=VALUE`. */
  readonly adder?: "container-label-add" | "env-add" | "label-add";
  readonly entries: (spec: ServiceSpec) => readonly Entry[];
  /** Says where else the service has such access from. */
  readonly elsewhere?: (spec: ServiceSpec) => string | undefined;
}

/** `--generic-resource-rm` refuses an unknown name by itself, as in Docker. */
export type RemovalFlag = Exclude<Extract<keyof UpdateValues, `${string}-rm`>, "generic-resource-rm">;

const containerOf = (spec: ServiceSpec): ContainerSpec => spec.TaskTemplate.ContainerSpec ?? {};

export const removables: Readonly<Record<RemovalFlag, Removable>> = {
  "config-rm": {
    noun: "config",
    givesAccess: true,
    neighbour: "secret-rm",
    entries: (spec) => (containerOf(spec).Configs ?? []).map((it) => fileEntry(it.ConfigName, it.ConfigID, it.File)),
  },
  "constraint-rm": {
    noun: "constraint",
    entries: (spec) => (spec.TaskTemplate.Placement?.Constraints ?? []).map(constraintEntry),
  },
  "container-label-rm": {
    noun: "container label",
    neighbour: "label-rm",
    adder: "container-label-add",
    entries: (spec) => Object.entries(containerOf(spec).Labels ?? {}).map(pairEntry),
  },
  "device-cgroup-rule-rm": {
    noun: "device rule",
    givesAccess: true,
    entries: (spec) =>
      (containerOf(spec).HostAccess?.DeviceCgroupRules ?? []).map(spelled((text) => text.trim().split(/\s+/).join())),
  },
  "device-rm": {
    noun: "device",
    givesAccess: true,
    neighbour: "mount-rm",
    entries: deviceEntries,
    elsewhere(spec) {
      const { Privileged, DeviceRequests } = containerOf(spec).HostAccess ?? {};
      if (Privileged) return "it is privileged, and has every device until --privileged=false";
      return DeviceRequests?.some(({ Driver }) => Driver !== "cdi") ? "--gpus 0 removes its GPUs" : undefined;
    },
  },
  "dns-option-rm": {
    noun: "DNS option",
    entries: (spec) =>
      (containerOf(spec).DNSConfig?.Options ?? []).map((name) => ({ name, is: (text) => name.startsWith(`${text}:`) })),
  },
  "dns-rm": {
    noun: "DNS server",
    entries: (spec) => (containerOf(spec).DNSConfig?.Nameservers ?? []).map(spelled(addressKey)),
  },
  "dns-search-rm": {
    noun: "DNS search domain",
    entries: (spec) =>
      (containerOf(spec).DNSConfig?.Search ?? []).map(spelled((text) => text.trim().toLowerCase().replace(/\.$/, ""))),
  },
  "env-rm": {
    noun: "variable",
    adder: "env-add",
    entries: (spec) => (containerOf(spec).Env ?? []).map(cut).map(pairEntry),
  },
  "group-rm": {
    noun: "group",
    givesAccess: true,
    entries: (spec) => (containerOf(spec).Groups ?? []).map((name) => ({ name })),
  },
  "host-rm": { noun: "host mapping", entries: (spec) => (containerOf(spec).Hosts ?? []).flatMap(hostEntries) },
  "label-rm": {
    noun: "label",
    neighbour: "container-label-rm",
    adder: "label-add",
    entries: (spec) => Object.entries(spec.Labels ?? {}).map(pairEntry),
  },
  "mount-rm": {
    noun: "mount at",
    givesAccess: true,
    neighbour: "device-rm",
    entries: (spec) =>
      (containerOf(spec).Mounts ?? []).map(({ Source = "", Target = "" }) => mountEntry(Source, Target)),
  },
  "network-rm": {
    noun: "network",
    givesAccess: true,
    entries: (spec) => (spec.TaskTemplate.Networks ?? spec.Networks ?? []).map(({ Target = "" }) => ({ name: Target })),
  },
  "placement-pref-rm": {
    noun: "placement preference",
    entries: (spec) =>
      (spec.TaskTemplate.Placement?.Preferences ?? [])
        .map(({ Spread }) => Spread?.SpreadDescriptor ?? "")
        .map(spelled((text) => text.trim())),
  },
  "publish-rm": {
    noun: "published port with the target",
    givesAccess: true,
    entries: (spec) => (spec.EndpointSpec?.Ports ?? []).map((port, _, all) => portEntry(port, all)),
    elsewhere(spec) {
      const [owner] = containerOf(spec).Labels?.[sidecarLabel.name]?.split(":") ?? [];
      return owner && `it is a sidecar, so ${owner} may publish that port`;
    },
  },
  "secret-rm": {
    noun: "secret",
    givesAccess: true,
    neighbour: "config-rm",
    entries: (spec) => (containerOf(spec).Secrets ?? []).map((it) => fileEntry(it.SecretName, it.SecretID, it.File)),
  },
  "security-opt-rm": {
    noun: "security option",
    givesAccess: true,
    entries: (spec) => (containerOf(spec).HostAccess?.SecurityOpt ?? []).map(optionEntry),
  },
  "sysctl-rm": { noun: "sysctl", entries: (spec) => Object.entries(containerOf(spec).Sysctls ?? {}).map(pairEntry) },
  "ulimit-rm": {
    noun: "ulimit",
    entries: (spec) =>
      (containerOf(spec).Ulimits ?? []).map(({ Name, Soft, Hard }) =>
        pairEntry([Name, Soft === Hard ? `${Soft}` : `${Soft}:${Hard}`]),
      ),
  },
};

/** For names that are the same if they have the same key. */
function spelled(keyOf: (text: string) => unknown): (name: string) => Entry {
  return (name) => ({ name, is: (text) => keyOf(text) === keyOf(name) });
}

function addressKey(text: string): bigint | string {
  return parseIpv6(text.trim().replace(/^\[(.*)\]$/, "$1")) ?? text.trim();
}

function pathKey(text: string): string {
  return posix.normalize(`${text}/`);
}

function pairEntry([name, value]: readonly [string, string]): Entry {
  return {
    name,
    is: (text) => text === `${name}=${value}`,
    resembles: (text) => cut(text)[0].trim().toLowerCase() === name.toLowerCase(),
  };
}

function constraintEntry(name: string): Entry {
  const tight = (text: string): string => text.trim().replace(/\s*([=!]=)\s*/, "$1");
  const [key = "", value = ""] = tight(name).toLowerCase().split(/[=!]=/);
  return {
    name,
    is: (text) => tight(text) === tight(name),
    resembles: (text) => [tight(name).toLowerCase(), key, `${key}=${value}`].includes(tight(text).toLowerCase()),
  };
}

/** `line`: an address and its names, as in /etc/hosts. */
function hostEntries(line: string): readonly Entry[] {
  const [ip = "", ...hosts] = line.split(/\s+/);
  return hosts.map((host) => ({
    name: `${host}:${ip}`,
    is(text) {
      const [name = "", address = ip] = text.split(/[:=](.*)/s);
      const isSameMapping = name.toLowerCase() === host.toLowerCase() && addressKey(address) === addressKey(ip);
      return isSameMapping || text === `${ip} ${host}`;
    },
    resembles: (text) => addressKey(text) === addressKey(ip),
  }));
}

/** The value of one of these keys in a long form such as `type=bind,src=/a,dst=/b`. */
function fieldOf(text: string, keys: readonly string[]): string | undefined {
  return text
    .split(",")
    .map(cut)
    .find(([key, value]) => value !== "" && keys.includes(key))?.[1];
}

/** A stack puts its name before those of its objects. */
function isNamed(name: string, text: string): boolean {
  return name === text || name.endsWith(`_${text}`);
}

function mountEntry(source: string, target: string): Entry {
  const targetIn = (text: string): string =>
    fieldOf(text, ["target", "dst", "destination"]) ?? text.split(":")[1] ?? text;
  const sourceIn = (text: string): string | undefined =>
    fieldOf(text, ["source", "src"]) ?? (text.includes(":") ? text.split(":")[0] : undefined);
  const isSource = (text: string): boolean => isNamed(source, text) || pathKey(text) === pathKey(source);
  return {
    name: target,
    is: (text) => pathKey(targetIn(text)) === pathKey(target) && isSource(sourceIn(text) ?? source),
    resembles: (text) => pathKey(`/${targetIn(text)}`) === pathKey(target) || isSource(sourceIn(text) ?? text),
  };
}

function fileEntry(name: string, id: string, file: FileTarget | null | undefined): Entry {
  return {
    name,
    is: (text) => text === id || text.toLowerCase() === name.toLowerCase(),
    resembles: (text) =>
      isNamed(name, fieldOf(text, ["source", "src"]) ?? text) ||
      posix.basename(fieldOf(text, ["target"]) ?? text) === posix.basename(file?.Name ?? name),
  };
}

function deviceEntries(spec: ServiceSpec): readonly Entry[] {
  const { Devices, DeviceRequests } = containerOf(spec).HostAccess ?? {};
  const files = (Devices ?? []).map(({ PathOnHost, PathInContainer = PathOnHost }): Entry => {
    const is = (text: string): boolean => {
      const [first = "", second] = text
        .replace(/:[rwm]+$/, "")
        .split(":")
        .map(pathKey);
      const [host, container] = [PathOnHost, PathInContainer].map(pathKey);
      if (second === undefined) return first === host || first === container;
      return first === host && second === container;
    };
    return { name: PathInContainer, is };
  });
  const cdiRequests = (DeviceRequests ?? []).filter(({ Driver }) => Driver === "cdi");
  const named = cdiRequests.flatMap(({ DeviceIDs }) => DeviceIDs ?? []);
  return [...files, ...named.map((name) => ({ name }))];
}

/** Only `label` may occur several times, and the value of `seccomp` is a whole profile. */
function optionEntry(option: string): Entry {
  const partsOf = (text: string): readonly string[] => text.split(/[=:](.*)/s, 2);
  const [key = "", value = "true"] = partsOf(option);
  return {
    name: key === "label" ? option : key,
    is: (text) => text === key || partsOf(text).join() === `${key},${value}`,
    resembles: (text) => partsOf(text)[0] === key,
  };
}

/** A text without a mode means the ingress port if there is one, and otherwise the host port. */
function portEntry(port: PortConfig, all: readonly PortConfig[]): Entry {
  const keyOf = ({ TargetPort, Protocol }: PortConfig): string => `${TargetPort}/${Protocol || "tcp"}`;
  const isOnHost = ({ PublishMode }: PortConfig): boolean => PublishMode === "host";
  const hasIngress = all.some((other) => keyOf(other) === keyOf(port) && !isOnHost(other));
  const isSame = (text: string, asked: PortConfig): boolean => {
    if (keyOf(asked) !== keyOf(port)) return false;
    const modeMatters = hasIngress || /mode=/i.test(text);
    return !modeMatters || isOnHost(asked) === isOnHost(port);
  };
  return {
    name: isOnHost(port) ? `mode=host,target=${port.TargetPort},protocol=${port.Protocol || "tcp"}` : keyOf(port),
    is: (text) => parsePublish(text).some((asked) => isSame(text, asked)),
    resembles: (text) =>
      parsePublish(text).some(
        ({ TargetPort, PublishedPort = TargetPort }) =>
          TargetPort === port.TargetPort || PublishedPort === port.PublishedPort,
      ),
  };
}
