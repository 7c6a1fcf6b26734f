// Carries out the steps of a transfer on a simulated disk. A volume's content travels through the pipes as bytes.

import { SwarmError, sleep } from "../../../base/index.js";
import type { EngineVolume } from "../../../engine/index.js";
import { SendScope } from "../../../gen/skep/v1/transfer.js";
import type { VolumeFiles } from "../../../worker/index.js";
import type { SimProgram } from "../../program.js";
import { type Content, type Folder, isSameContent, noWrites, type VolumeDisk } from "./disk.js";

/** Long enough for writes and faults to fall into a step. */
const stepMs = 100;

type Step = Parameters<VolumeFiles["scan"]>[1];

export function simVolumeFiles(disk: VolumeDisk, program: SimProgram): VolumeFiles {
  /** The content of each volume at its scans, by pass. A restarted daemon compares with nothing. */
  const listings = new Map<string, string>();
  const folderOf = ({ name }: EngineVolume): Folder => {
    const folder = disk.folderOf(name);
    if (folder === undefined) throw new SwarmError("Aborted", `ENOENT: the folder of volume ${name} is gone`);
    return folder;
  };
  // The volume's own folder is an entry too.
  const sizeOf = ({ content: { count } }: Folder) => ({ bytes: count, files: 1 + Math.min(1, count) });
  const slowly = (volume: EngineVolume, { signal }: Step): Promise<Folder> =>
    sleep(program.clock, stepMs, signal).then(() => folderOf(volume));
  const send = async (volume: EngineVolume, step: Step) => {
    await readAll(step.pipe(bytesOf((await slowly(volume, step)).content)));
    return {};
  };
  const receive = async (staging: EngineVolume, step: Step): Promise<void> => {
    const content = contentOf(await readAll(step.pipe(bytesOf(undefined))));
    folderOf(staging).content = content;
  };
  return {
    check: async (volume) => void (volume && folderOf(volume)),
    freeBytes: async () => undefined,
    prepare: async (staging, { order }) => {
      const folder = folderOf(staging);
      if (order.isFresh) Object.assign(folder, { content: noWrites, pass: undefined });
      const target = disk.folderOf(order.volume);
      if (target?.installed?.moveId === order.moveId) target.installed = undefined;
      return { pass: folder.pass ?? "", size: sizeOf(folder) };
    },
    scan: async (volume, step) => {
      const digest = digestOf((await slowly(volume, step)).content);
      listings.set(step.order.pass, digest);
      const isSame = listings.get(step.order.base) === digest;
      return { runs: isSame ? [] : [{ scope: SendScope.TREE, hasHoles: false, isMostlyHoles: false }] };
    },
    snapshot: (volume, staging, step, whileStill) =>
      whileStill(async (signal) => {
        const { content } = folderOf(volume);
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
      const folder = await slowly(staging, step);
      folder.pass = step.order.pass;
      return { digest: digestOf(folder.content), ...(step.order.isRestore && { size: sizeOf(folder) }) };
    },
    pack: (volume, _facts, step) => send(volume, step),
    unpack: (staging, step) => receive(staging, step).then(() => ({ isVerified: true })),
    snapshotPath: async (staging) => {
      if (folderOf(staging).pass !== undefined) return staging.name;
      throw new SwarmError("Aborted", `the staging copy ${staging.name} was removed`);
    },
    fill: (staging, write, step) => slowly(staging, step).then(() => write(staging.name, step.signal)),
    room: async () => undefined,
    canClone: async () => false,
    describe: async (name) => {
      const content = disk.folderOf(name)?.content ?? noWrites;
      return { diskBytes: content.count, files: 1 + Math.min(1, content.count), digest: digestOf(content) };
    },
    touchChanged: async () => {},
    isEmpty: async (volume) => folderOf(volume).content.count === 0,
    erase: async (volume) => void Object.assign(folderOf(volume), { content: noWrites }),
    setAside: async (volume, aside) => rename(folderOf(volume), folderOf(aside)),
    install: async ({ staging, target, aside }, step) => {
      const from = await slowly(staging, step);
      const to = folderOf(target);
      const { pass } = from;
      if (pass === undefined)
        throw new SwarmError(
          "Aborted",
          `the data was not fully transferred to the temporary volume ${staging.name}: try again`,
        );
      if (aside) rename(to, folderOf(aside));
      if (to.content.count > 0) throw new SwarmError("Aborted", `ENOTEMPTY: volume ${target.name} has files`);
      rename(from, to);
      to.installed = { moveId: step.order.moveId, pass, aside: aside?.name ?? "" };
    },
    installed: async (volume, { moveId }) => {
      const { installed } = folderOf(volume);
      return installed?.moveId === moveId ? installed : undefined;
    },
    discard: async ({ volume, moveId }, staging) => {
      const target = disk.folderOf(volume);
      if (target?.installed?.moveId === moveId) target.installed = undefined;
      if (staging) Object.assign(folderOf(staging), { content: noWrites, pass: undefined });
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

function rename(from: Folder, to: Folder): void {
  to.content = from.content;
  Object.assign(from, { content: noWrites, pass: undefined, installed: undefined });
}
