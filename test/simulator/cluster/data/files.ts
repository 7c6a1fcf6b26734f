// Carries out the steps of a transfer on a simulated disk. A volume's content travels through the pipes as bytes.

import { SwarmError, sleep } from "../../../../src/base/index.ts";
import type { EngineVolume } from "../../../../src/engine/index.ts";
import { SendScope } from "../../../../src/gen/skep/v1/transfer.ts";
import type { VolumeFiles } from "../../../../src/worker/index.ts";
import type { SimProgram } from "../../program.ts";
import { type Content, type Directory, isSameContent, noWrites, type VolumeDisk } from "./disk.ts";

/** Long enough for writes and faults to fall into a step. */
const stepMs = 100;

type Step = Parameters<VolumeFiles["scan"]>[1];

export function simVolumeFiles(disk: VolumeDisk, program: SimProgram): VolumeFiles {
  /** The content of each volume at its scans, by pass. A restarted daemon compares with nothing. */
  const listings = new Map<string, string>();
  const directoryOf = ({ name }: EngineVolume): Directory => {
    const directory = disk.directoryOf(name);
    if (directory === undefined) throw new SwarmError("Aborted", `ENOENT: the directory of volume ${name} is gone`);
    return directory;
  };
  // The volume's own directory is an entry too.
  const sizeOf = ({ content: { count } }: Directory) => ({ bytes: count, files: 1 + Math.min(1, count) });
  const slowly = (volume: EngineVolume, { signal }: Step): Promise<Directory> =>
    sleep(program.clock, stepMs, signal).then(() => directoryOf(volume));
  const send = async (volume: EngineVolume, step: Step) => {
    await readAll(step.pipe(bytesOf((await slowly(volume, step)).content)));
    return {};
  };
  const receive = async (staging: EngineVolume, step: Step): Promise<void> => {
    const content = contentOf(await readAll(step.pipe(bytesOf(undefined))));
    directoryOf(staging).content = content;
  };
  return {
    check: async (volume) => {
      if (volume) directoryOf(volume);
    },
    freeBytes: async () => undefined,
    prepare: async (staging, { order }) => {
      const directory = directoryOf(staging);
      if (order.isFresh) Object.assign(directory, { content: noWrites, pass: undefined });
      const target = disk.directoryOf(order.volume);
      if (target?.installed?.moveId === order.moveId) target.installed = undefined;
      return { pass: directory.pass ?? "", size: sizeOf(directory) };
    },
    scan: async (volume, step) => {
      const digest = digestOf((await slowly(volume, step)).content);
      listings.set(step.order.pass, digest);
      const isSame = step.order.base !== "" && listings.get(step.order.base) === digest;
      return { runs: isSame ? [] : [{ scope: SendScope.TREE, hasHoles: false, isMostlyHoles: false }] };
    },
    snapshot: (volume, staging, step, whileStill) =>
      whileStill(async (signal) => {
        const { content } = directoryOf(volume);
        const { base, pass, expectsIdle } = step.order;
        const copy = await slowly(staging, { ...step, signal });
        const isUnchanged = base !== "" && isSameContent(copy.content, content);
        if (isUnchanged || !expectsIdle) Object.assign(copy, { content, pass });
        return { isUnchanged };
      }),
    send,
    digest: async (volume, step) => ({ digest: digestOf((await slowly(volume, step)).content) }),
    receive: (staging, step) => receive(staging, step).then(() => ({})),
    commit: async (staging, step) => {
      const directory = await slowly(staging, step);
      directory.pass = step.order.pass;
      return { digest: digestOf(directory.content), ...(step.order.isRestore && { size: sizeOf(directory) }) };
    },
    pack: (volume, _facts, step) => send(volume, step),
    unpack: (staging, step) => receive(staging, step).then(() => ({ isVerified: true })),
    snapshotPath: async (staging) => {
      if (directoryOf(staging).pass !== undefined) return staging.name;
      throw new SwarmError("Aborted", `the staging copy ${staging.name} was removed`);
    },
    fill: (staging, write, step) => slowly(staging, step).then(() => write(staging.name, step.signal)),
    room: async () => undefined,
    canClone: async () => false,
    describe: async (name) => {
      const content = disk.directoryOf(name)?.content ?? noWrites;
      return { diskBytes: content.count, files: 1 + Math.min(1, content.count), digest: digestOf(content) };
    },
    touchChanged: async () => {},
    isEmpty: async (volume) => directoryOf(volume).content.count === 0,
    erase: async (volume) => void Object.assign(directoryOf(volume), { content: noWrites }),
    setAside: async (volume, aside) => rename(directoryOf(volume), directoryOf(aside)),
    install: async ({ staging, target, aside }, step) => {
      const from = await slowly(staging, step);
      const to = directoryOf(target);
      const { pass } = from;
      if (pass === undefined)
        throw new SwarmError(
          "Aborted",
          `the data was not fully transferred to the temporary volume ${staging.name}: try again`,
        );
      if (aside) rename(to, directoryOf(aside));
      if (to.content.count > 0) throw new SwarmError("Aborted", `ENOTEMPTY: volume ${target.name} has files`);
      rename(from, to);
      to.installed = { moveId: step.order.moveId, pass, aside: aside?.name ?? "" };
    },
    installed: async (volume, { moveId }) => {
      const { installed } = directoryOf(volume);
      return installed?.moveId === moveId ? installed : undefined;
    },
    discard: async ({ volume, moveId }, staging) => {
      const target = disk.directoryOf(volume);
      if (target?.installed?.moveId === moveId) target.installed = undefined;
      if (staging) Object.assign(directoryOf(staging), { content: noWrites, pass: undefined });
    },
    forgetAllBut: async () => {},
  };
}

/** An archive of a simulated volume. */
export function encodeContent(content: Content): Uint8Array {
  return Buffer.from(JSON.stringify(content));
}

export function contentOf(bytes: Uint8Array): Content {
  if (bytes.length === 0) throw new SwarmError("Aborted", "the stream ended before its first byte");
  return JSON.parse(Buffer.from(bytes).toString()) as Content;
}

async function* bytesOf(content: Content | undefined): AsyncIterable<Uint8Array> {
  if (content) yield encodeContent(content);
}

async function readAll(source: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  for await (const bytes of source) pieces.push(bytes);
  return Buffer.concat(pieces);
}

function digestOf({ count, lastWriter }: Content): string {
  return `${count} ${lastWriter}`;
}

function rename(from: Directory, to: Directory): void {
  to.content = from.content;
  Object.assign(from, { content: noWrites, pass: undefined, installed: undefined });
}
