// The parts of the engine's responses that a caller other than an admin may read.

import {
  composeHashLabel,
  hiddenValue,
  isPublicNetworkOption,
  metadataLabels,
  publicError,
  redactCommand,
  redactHealthTest,
  redactVariable,
} from "../../model/index.ts";
import { changing, each, fields, hide, keep, only, type Rule, text, words } from "./json-rules.ts";
import { containerImage, imageEvent, listedContainerImage, listedImage } from "./stored-images.ts";

/**
 * Each constant is a rule that rewrites JSON. `only` keeps the listed fields and drops all others, `changing` rewrites
 * the given fields and keeps all others, and `fields` chooses a rule for each field by its name.
 */
const options = fields(() => hide);
const networkOptions = fields((name) => (isPublicNetworkOption(name) ? keep : hide));
const command = words(redactCommand);
/** The hash covers the environment, so it would confirm a guessed password. */
const containerLabels = changing({ [metadataLabels.hash]: hide, [composeHashLabel]: hide });
const endpoint = changing({ DriverOpts: networkOptions });
const networkSettings = changing({ Networks: fields(() => endpoint) });
const mountPoints = each(only("Type Name Source Destination Driver Mode RW Propagation"));

const listedContainer = only("Id Names Image ImageID Created Ports SizeRw SizeRootFs State Status Health", {
  Labels: containerLabels,
  Command: hide,
  HostConfig: only("NetworkMode"),
  NetworkSettings: networkSettings,
  Mounts: mountPoints,
});

export const listedContainers = each((json) => listedContainerImage(listedContainer(json)));

export const container: Rule = (json) => containerImage(containerFields(json));

const containerFields = only("Id Created Image Name RestartCount Driver Platform SizeRw SizeRootFs", {
  Path: hide,
  Args: command,
  State: only("Status Running Paused Restarting OOMKilled Dead Pid ExitCode StartedAt FinishedAt", {
    Error: text(publicError),
    Health: only("Status FailingStreak", { Log: each(only("Start End ExitCode", { Output: hide })) }),
  }),
  HostConfig: only(
    `NetworkMode PortBindings PublishAllPorts RestartPolicy AutoRemove Privileged ReadonlyRootfs CapAdd CapDrop Init
     Dns DnsOptions DnsSearch ExtraHosts Links PidMode IpcMode Runtime ShmSize Ulimits PidsLimit
     NanoCpus CpuShares CpuPeriod CpuQuota CpusetCpus Memory MemoryReservation MemorySwap`,
    { LogConfig: only("Type", { Config: options }) },
  ),
  Mounts: mountPoints,
  Config: only(
    `Hostname Domainname User AttachStdin AttachStdout AttachStderr ExposedPorts Tty OpenStdin StdinOnce Image Volumes
     WorkingDir StopSignal StopTimeout`,
    {
      Labels: containerLabels,
      Env: each(text(redactVariable)),
      Cmd: command,
      Entrypoint: command,
      Healthcheck: only("Interval Timeout StartPeriod StartInterval Retries", { Test: words(redactHealthTest) }),
    },
  ),
  NetworkSettings: networkSettings,
});

const image = only("Id ParentId RepoTags RepoDigests Created Size SharedSize VirtualSize Labels Containers");
export const images = each((json) => listedImage(image(json)));

export const volume = only("Name Driver Mountpoint CreatedAt Labels Scope UsageData", { Options: options });
export const volumes = only("Warnings", { Volumes: each(volume) });

export const network = changing({ Options: networkOptions, IPAM: changing({ Options: networkOptions }) });

/** A proxy's address may have no scheme, and its password may contain any character. */
const address = text((url) => url.replace(/^([a-z][a-z0-9+]*:\/\/)?.*@/is, `$1${hiddenValue}@`));
const mirrors = { Mirrors: each(address) };

export const info = changing({
  HttpProxy: address,
  HttpsProxy: address,
  ClusterStore: address,
  RegistryConfig: changing({ ...mirrors, IndexConfigs: fields(() => changing(mirrors)) }),
  Runtimes: fields(() => only("path runtimeType")),
});

/** The action without the command that the engine adds for an exec or a healthcheck: `exec_start: sh -c …`. */
export function publicAction(action: string): string {
  return /^health_status: (healthy|unhealthy|starting)$/.test(action)
    ? action
    : action.replace(/:.*/s, `: ${hiddenValue}`);
}

const actions = changing({
  Action: text(publicAction),
  status: text(publicAction),
  Actor: changing({ Attributes: containerLabels }),
});
export const event: Rule = (json) => imageEvent(actions(json));
