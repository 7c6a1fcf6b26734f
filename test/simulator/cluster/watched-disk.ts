// A manager's disk as its process sees it. It reports when the log was synced, and when the machine died during an
// operation.

import type { Disk, DiskFile } from "../../../src/base/index.ts";
import type { SimProgram } from "../program.ts";

export interface DiskEvents {
  readonly onSynced: () => void;
  /** An operation failed, perhaps because the machine is gone. */
  readonly onFailed: () => void;
}

export function watchedDisk(program: SimProgram, disk: Disk, events: DiskEvents): Disk {
  const call = diskCaller(program, events);
  return {
    open: async (path, options) => watchedFile(await call(() => disk.open(path, options)), call, events),
    readFile: (path) => call(() => disk.readFile(path)),
    replaceFile: (path, data) => call(() => disk.replaceFile(path, data)),
    list: (directory) => call(() => disk.list(directory)),
    makeDirectory: (directory) => call(() => disk.makeDirectory(directory)),
    rename: (from, to) => call(() => disk.rename(from, to)),
    remove: (path) => call(() => disk.remove(path)),
    syncDirectory: (directory) => call(() => disk.syncDirectory(directory)),
  };
}

type Call = <T>(fn: () => Promise<T>) => Promise<T>;

function diskCaller(program: SimProgram, { onFailed }: DiskEvents): Call {
  return (fn) =>
    program.call(async () => {
      try {
        return await fn();
      } catch (error) {
        onFailed();
        throw error;
      }
    });
}

function watchedFile(file: DiskFile, call: Call, { onSynced }: DiskEvents): DiskFile {
  return {
    write: (data, offset) => call(() => file.write(data, offset)),
    read: (length, offset) => call(() => file.read(length, offset)),
    size: () => call(() => file.size()),
    truncate: (length) => call(() => file.truncate(length)),
    sync: () =>
      call(async () => {
        await file.sync();
        onSynced();
      }),
    close: () => call(() => file.close()),
    [Symbol.asyncDispose]: () => call(() => file.close()),
  };
}
