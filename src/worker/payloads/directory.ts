// The place where a node keeps the secrets and configs of its tasks. It survives the daemon, but not a reboot.

export interface TaskFile {
  /** The path in the container. */
  readonly target: string;
  readonly data: Uint8Array;
  /** The owner on the host. */
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export interface PayloadDirectory {
  /** Ids of the tasks that have all their files. */
  tasks(): Promise<readonly string[]>;
  /** Writes all files of a task or none. Returns their paths on the host, which are the same each time. */
  write(taskId: string, files: readonly TaskFile[]): Promise<readonly string[]>;
  remove(taskId: string): Promise<void>;
}

/** A directory that lasts as long as the object, for engines without real containers. */
export class MemoryDirectory implements PayloadDirectory {
  readonly files = new Map<string, readonly TaskFile[]>();

  async tasks(): Promise<readonly string[]> {
    return [...this.files.keys()];
  }

  async write(taskId: string, files: readonly TaskFile[]): Promise<readonly string[]> {
    this.files.set(taskId, files);
    return files.map((_, at) => `/memory/${taskId}/${at}`);
  }

  async remove(taskId: string): Promise<void> {
    this.files.delete(taskId);
  }
}
