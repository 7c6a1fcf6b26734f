// How long an engine's calls may take, in milliseconds. The real and the embedded engine share these bounds.

export const bounds = {
  /**
   * For answers that need no work: ping, info, version, inspect, list. After this time and its `slackMs`, the engine
   * counts as silent.
   */
  answerMs: 5_000,
  /** During a longer call the engine is pinged this often. A ping without a response ends the call. */
  livenessPeriodMs: 5_000,
  /**
   * Create, start, kill and remove. A busy host needs seconds; a hanging storage driver never ends.
   * @limit Images: timeout for creating, starting or removing a container
   */
  workMs: 120_000,
  /** Time for a stop besides its grace period: the kill, the unmounts, the network. */
  stopMarginMs: 30_000,
  /**
   * A pull that is still loading may go without progress for this long.
   * @limit Images: timeout for a pull that makes no progress
   */
  pullStallMs: 120_000,
  /**
   * The same for a pull that has loaded everything: engines unpack a layer without any message.
   * @limit Images: timeout for unpacking an image
   */
  pullUnpackMs: 3_600_000,
  /** If somebody else is removing a container already, it is checked this often. */
  removalPollMs: 100,
} as const;

/** Docker's default time between the stop signal and the kill, in seconds. */
export const stopGraceDefaultSeconds = 10;

/** The newest version of the Engine API that Skep uses, and the oldest that it accepts (Engine 20.10). */
export const apiVersionMax = "1.50";
export const apiVersionMin = "1.41";

/** The maximum number of bytes of an inspection, a list or an error text. */
export const answerBytesMax = 64 * 1024 * 1024;
/** The longest JSON value in a stream of events or progress. */
export const streamValueBytesMax = 1024 * 1024;
/**
 * A longer log line is split. A longer frame means that the stream is broken.
 * @limit Logs and dashboards: size of a log line; longer lines are split
 */
export const logLineBytesMax = 1024 * 1024;
