// After a failed write, as on a full disk, LevelDB accepts more writes, but does not find them at the next start.
// Opening the database again begins a new log, so the next write does that first.

interface Database {
  open(): Promise<void>;
  close(): Promise<void>;
}

export class LevelWriter {
  readonly #db: Database;
  #hasFailed = false;
  #isClosed = false;

  constructor(db: Database) {
    this.#db = db;
  }

  /** The caller waits for one write before it begins the next. */
  async write(change: () => Promise<void>): Promise<void> {
    if (this.#hasFailed && !this.#isClosed) {
      await this.#db.close();
      // The error itself says only that the database failed to open.
      await this.#db.open().catch((error: Error) => Promise.reject(error.cause ?? error));
      this.#hasFailed = false;
    }
    try {
      await change();
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#db.close();
  }
}
