// The volume files of the embedded engine, which has no real files. A transfer only waits for a simulated time and
// moves the names.

import { type Clock, SwarmError, sleep } from "../../../base/index.ts";
import type { EngineVolume } from "../../../engine/index.ts";
import type { Step, StepResult, VolumeFiles } from "./files.ts";

const passMs = 200;

export function memoryVolumeFiles(clock: Clock): VolumeFiles {
  const nothing = (): Promise<StepResult> => Promise.resolve({});
  const done = (): Promise<void> => Promise.resolve();
  const refuse = (): Promise<never> =>
    Promise.reject(new SwarmError("Unimplemented", "the volumes of an embedded engine have no files"));
  return {
    check: done,
    freeBytes: () => Promise.resolve(undefined),
    prepare: nothing,
    scan: (_volume: EngineVolume, { signal }: Step) => sleep(clock, passMs, signal).then(nothing),
    snapshot: (_volume, _staging, _step, whileStill) =>
      whileStill((signal) => sleep(clock, passMs, signal).then(nothing)),
    send: refuse,
    digest: nothing,
    receive: refuse,
    commit: nothing,
    pack: refuse,
    unpack: refuse,
    snapshotPath: ({ name }) => Promise.resolve(name),
    fill: ({ name }, write, { signal }) => write(name, signal),
    room: () => Promise.resolve(undefined),
    canClone: () => Promise.resolve(false),
    describe: () => Promise.resolve({ diskBytes: 0, files: 0, digest: "none" }),
    touchChanged: done,
    isEmpty: () => Promise.resolve(false),
    erase: done,
    setAside: done,
    install: done,
    installed: () => Promise.resolve(undefined),
    discard: done,
    forgetAllBut: done,
  };
}
