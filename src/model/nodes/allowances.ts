// The kinds of host access that a node must allow before it runs a task with them. A new node allows none.

import type { Node } from "../../gen/skep/v1/objects.ts";
import { type DeviceRequest, type HostAccess, type LifecycleHooks, type ServiceSpec } from "../../gen/skep/v1/specs.ts";

export const allowances = ["privileged", "devices", "gpus", "security-opt", "pid", "ipc"] as const;
export type Allowance = (typeof allowances)[number];

const isNeeded: Readonly<Record<Allowance, (access: HostAccess) => boolean>> = {
  privileged: ({ privileged }) => privileged,
  devices: ({ devices, deviceRules, deviceRequests }) =>
    devices.length > 0 || deviceRules.length > 0 || !deviceRequests.every(isForGpus),
  gpus: ({ deviceRequests }) => deviceRequests.some(isForGpus),
  // Docker's own field SELinuxContext can also disable the label, and needs no allowance.
  "security-opt": ({ securityOptions }) =>
    !securityOptions.every((each) => onlyRestricts(each) || each === "label=disable"),
  pid: ({ pidMode }) => pidMode === "host",
  ipc: ({ ipcMode }) => ipcMode === "host",
};

/** The allowances that the tasks of this spec need. */
export function allowancesOf(spec: ServiceSpec): readonly Allowance[] {
  const { hostAccess: access, hooks } = spec.task?.container ?? {};
  const needed = access === undefined ? [] : allowances.filter((allowance) => isNeeded[allowance](access));
  // A privileged `post_start` or `pre_stop` hook needs that allowance even if its container is not privileged.
  return hooks && hasPrivilegedHook(hooks) && !access?.privileged ? ["privileged", ...needed] : needed;
}

export function hasPrivilegedHook({ postStart, preStop }: LifecycleHooks): boolean {
  return [...postStart, ...preStop].some(({ privileged }) => privileged);
}

/** The needed allowances that the node does not give. */
export function notAllowed(node: Node, needed: readonly Allowance[]): readonly Allowance[] {
  return needed.filter((allowance) => !node.spec?.allow?.kinds.includes(allowance));
}

/** Whether it asks for GPUs. The driver `cdi` gives any device by its name, whatever capabilities the request lists. */
function isForGpus({ driver, capabilities }: DeviceRequest): boolean {
  if (driver !== "") return driver === "nvidia" || driver === "amd";
  return capabilities.every(({ all }) => all.includes("gpu"));
}

export function onlyRestricts(option: string): boolean {
  return /^no-new-privileges([=:]true)?$/.test(option);
}
