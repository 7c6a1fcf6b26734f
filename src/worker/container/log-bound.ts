// Bounds the log of a container if neither its service, the swarm nor the host's engine has chosen otherwise.

import type { CreateContainer, LogConfig } from "../../engine/index.ts";

/** The default size of each of a task's log files. */
const logFileMegabytes = 20;
/** The default number of a task's log files. */
const logFiles = 3;

/** Whether the result of `withLogBound` depends on the engine's defaults. */
export function mayNeedLogBound({ HostConfig: { LogConfig: asked } }: CreateContainer): boolean {
  return !asked?.Type && asked?.Config["max-size"] === undefined;
}

/** Adds the default bound of the log. The engine adds its other default options by itself. */
export function withLogBound(config: CreateContainer, defaults: LogConfig): CreateContainer {
  if (!mayNeedLogBound(config) || defaults.Type !== "json-file" || "max-size" in defaults.Config) return config;
  const bound = { "max-size": `${logFileMegabytes}m`, "max-file": defaults.Config["max-file"] ?? String(logFiles) };
  const LogConfig = { Type: defaults.Type, Config: { ...bound, ...config.HostConfig.LogConfig?.Config } };
  return { ...config, HostConfig: { ...config.HostConfig, LogConfig } };
}
