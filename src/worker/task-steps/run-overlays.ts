// Implements `service run --private-writes`. A one-off task must not change the anonymous volumes of its running
// service, but a program expects its image's VOLUME to be writable. So it gets an overlay file system: it reads the
// service's files, and its own writes go elsewhere. run-read-only.ts handles runs without the flag.

import { keptPathLabel, messageOf } from "../../base/index.ts";
import type { EngineMount } from "../../engine/index.ts";
import { UnnamedVolume } from "../../gen/skep/v1/objects.ts";
import { type Mount, MountType } from "../../gen/skep/v1/specs.ts";
import { cleanPath, isTerminal, readOnlyVolumesLabel } from "../../model/index.ts";
import { hasEnded } from "../tasks/step.ts";
import { layerNames } from "../volumes/anonymous/layers.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const runOverlaysStep: MakeTaskStep = (task, { engine, files, log }) => {
  const { isOneOff, container } = task.assignment.spec ?? {};
  const mounts = container?.mounts.filter(isWholeReadOnlyVolume) ?? [];
  if (!isOneOff || !files?.prepareOverlay || mounts.length === 0) return undefined;
  // A run without the flag has this label.
  if (task.assignment.serviceLabels[readOnlyVolumesLabel]) return undefined;
  const layersOf = (mount: Mount) => layerNames(task.id, mounts.indexOf(mount));
  const describe = async (name: string) => (await engine.describeVolumes(task.calls, name))[0];
  const create = async (name: string) => {
    await engine.createVolume(name, {}, task.calls);
    return (await describe(name))?.mountpoint ?? "";
  };

  /** Undefined: the mount stays read-only. */
  const overlayOf = async (mount: Mount): Promise<EngineMount | undefined> => {
    const volume = await describe(mount.source);
    const awaitsTakeover = Object.values(task.assignment.data?.takeovers ?? {}).some(({ from }) =>
      from.includes(mount.source),
    );
    // Only an anonymous volume gets an overlay: one that Skep retains for this path, or is about to take over.
    if (!volume || !(awaitsTakeover || volume.labels[keptPathLabel] === cleanPath(mount.target))) return undefined;
    const { upper, work } = layersOf(mount);
    const layers = { lower: volume.mountpoint, upper: await create(upper), work: await create(work) };
    const o = await files.prepareOverlay?.(layers, task.waits);
    if (o === undefined) return undefined;
    const DriverConfig = { Name: "local", Options: { type: "overlay", device: "overlay", o } };
    return { Type: "volume", Target: mount.target, VolumeOptions: { NoCopy: true, DriverConfig } };
  };

  /** The client warns about these paths. */
  const reportWrites = async (): Promise<void> => {
    const volumes = [...(task.status.container?.unnamed?.volumes ?? [])];
    for (const mount of mounts) {
      const upper = await describe(layersOf(mount).upper);
      if (upper && (await files.look(upper.mountpoint))?.isEmpty === false)
        volumes.push(UnnamedVolume.fromPartial({ path: mount.target, name: upper.name, isWritten: true }));
    }
    const { status } = task;
    if (volumes.length > 0 && status.container)
      task.report(
        { state: status.state, message: status.message },
        { ...status, container: { ...status.container, unnamed: { volumes } } },
      );
  };
  const logFailure = (error: unknown): void =>
    log.debug("cleaning up the overlay of a run failed", { task: task.name, error: messageOf(error) });

  let isReported = false;
  return {
    async prepare(config) {
      const Mounts: EngineMount[] = [];
      for (const each of config.HostConfig.Mounts ?? []) {
        const mount = mounts.find(({ target }) => target === each.Target);
        Mounts.push((mount && (await overlayOf(mount))) ?? each);
      }
      return { ...config, HostConfig: { ...config.HostConfig, Mounts } };
    },
    follow() {
      const { observed } = task.container;
      if (isReported || isTerminal(task.status.state) || "kind" in observed || !hasEnded(observed)) return undefined;
      isReported = true;
      return reportWrites().catch(logFailure);
    },
    async release() {
      for (const name of mounts.flatMap((mount) => Object.values(layersOf(mount))))
        await engine.removeVolume(name, new AbortController().signal).catch(logFailure);
    },
  };
};

function isWholeReadOnlyVolume({ type, source, readOnly, volume }: Mount): boolean {
  return type === MountType.VOLUME && source !== "" && readOnly && !volume?.subpath;
}
