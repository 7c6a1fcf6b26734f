// Devices, GPUs, privileges and namespaces of the host. A node must allow each of them.
import { decodeLeniently, definedFields } from "../../base/index.ts";
import type { DeviceRequest, HostAccess } from "../../docker/index.ts";
import { resolvePath } from "../paths.ts";
import type { Scope } from "./scope.ts";
import { namesAnother } from "./sharing.ts";
import { type Value } from "./value.ts";

export async function convertHostAccess(service: Value, scope: Scope): Promise<HostAccess> {
  const devices = service.at("devices").items;
  // A source with `=` is no path, but the CDI name of a device, such as `nvidia.com/gpu=all`.
  const isFile = (device: Value): boolean => device.at("source").text?.includes("=") !== true;
  const named = devices.filter((device) => !isFile(device)).map((device) => device.at("source").text ?? "");
  const reserved = service.at("deploy").at("resources").at("reservations").at("devices").items;
  return definedFields({
    Privileged: service.at("privileged").flag,
    Devices: devices.filter(isFile).map((device) => ({
      PathOnHost: device.at("source").text ?? "",
      ...definedFields({
        PathInContainer: device.at("target").text,
        CgroupPermissions: device.at("permissions").text?.replace(/^ro$/, "r"),
      }),
    })),
    DeviceCgroupRules: service.at("device_cgroup_rules").texts,
    DeviceRequests: [
      ...service.at("gpus").items.map((request) => convertDeviceRequest(request, ["gpu"])),
      ...reserved.map((request) => convertDeviceRequest(request, [])),
      ...(named.length === 0 ? [] : [{ Driver: "cdi", DeviceIDs: named }]),
    ],
    SecurityOpt: await securityOptions(service, scope),
    PidMode: convertNamespace(service.at("pid")),
    IpcMode: convertNamespace(service.at("ipc")),
  });
}

/** Converts a device reservation. Without a count and without ids, the request means all devices. */
function convertDeviceRequest(request: Value, implied: readonly string[]): DeviceRequest {
  const ids = request.at("device_ids").texts;
  const count = request.at("count").number;
  if (ids && count !== undefined) request.refuse("count and device_ids are mutually exclusive");
  const capabilities = [...new Set([...(request.at("capabilities").texts ?? []), ...implied])];
  return definedFields({
    Driver: request.at("driver").text,
    Count: ids ? undefined : (count ?? -1),
    DeviceIDs: ids,
    Capabilities: capabilities.length === 0 ? undefined : [capabilities],
    Options: request.at("options").record,
  });
}

/** `service:NAME` and `container:NAME` are no access to the host. They make a sidecar, which sharing.ts converts. */
function convertNamespace(mode: Value): string | undefined {
  return namesAnother(mode) ? undefined : mode.text;
}

const noNewPrivileges = /^no-new-privileges(?:[:=](true|false|[tf10]))?$/i;

export function hasNoNewPrivileges(service: Value): boolean {
  const last = service.at("security_opt").texts?.findLast((option) => noNewPrivileges.test(option));
  return last !== undefined && !/(false|f|0)$/i.test(last);
}

/** The engine wants the content of a seccomp profile. */
async function securityOptions(service: Value, { reading }: Scope): Promise<readonly string[]> {
  const options: string[] = [];
  for (const { text = "", place } of service.at("security_opt").items) {
    if (noNewPrivileges.test(text)) continue;
    const option = text === "disable" ? "label=disable" : text.replace(/^([\w-]+):/, "$1=");
    // Matches `seccomp=./profile.json`, but not `unconfined`, `builtin` or inline JSON.
    const file = /^seccomp=(?!unconfined$|builtin$|\{)(.+)/.exec(option)?.[1];
    options.push(
      file
        ? `seccomp=${await reading.files.text(resolvePath(reading.directory, file), place, decodeLeniently)}`
        : option,
    );
  }
  return options;
}
