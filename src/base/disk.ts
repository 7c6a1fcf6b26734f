// The part of a file system that durable state needs. A simulated disk implements it, too, and can forget writes that
// were not synced. Paths are relative to the root at which the disk was opened; "/" separates directories.

/** An open file that is written at given positions. Only one writer at a time. Disposing of it closes it. */
export interface DiskFile extends AsyncDisposable {
  /** Writes all of `data` at `offset`. It survives a power cut only after `sync`. */
  write(data: Uint8Array, offset: number): Promise<void>;
  /** Writes and syncs this part of the file in one step. Absent if the system has no such call. */
  writeThrough?(data: Uint8Array, offset: number): Promise<void>;
  /** Reads up to `length` bytes at `offset` into a new buffer; fewer at the end of the file. */
  read(length: number, offset: number): Promise<Uint8Array>;
  size(): Promise<number>;
  /** Makes the file `length` bytes long: cuts it, or fills it up with zeros. */
  truncate(length: number): Promise<void>;
  /** Once this resolves, everything written to this file survives a crash (fdatasync). */
  sync(): Promise<void>;
  close(): Promise<void>;
}

export interface Disk {
  /**
   * Opens a file for reading and writing. `create` makes a missing file (mode 0600); otherwise a missing file is an
   * error.
   */
  open(path: string, options?: { readonly create?: boolean }): Promise<DiskFile>;
  /** The whole content, or undefined when there is no such file. */
  readFile(path: string): Promise<Uint8Array | undefined>;
  /**
   * Replaces a file: writes a new one beside it, syncs, renames, and syncs the directory. After a crash either the old
   * or the new file is complete.
   */
  replaceFile(path: string, data: Uint8Array): Promise<void>;
  /** Names in a directory, sorted; empty when it does not exist. */
  list(directory: string): Promise<readonly string[]>;
  /** Makes the directory and its missing parents. They survive a crash once this resolves. */
  makeDirectory(directory: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Gives a file a second name. Absent if the disk cannot do that. */
  link?(from: string, to: string): Promise<void>;
  /** Removes a file, or a directory with its contents. A missing path is not an error. */
  remove(path: string): Promise<void>;
  /** Once this resolves, creations, renames and removals in this directory survive a crash. */
  syncDirectory(directory: string): Promise<void>;
}
