// The options of servers that keep their connections, and of those that do not.
//
// A busy `h2c` route always shares its connections, because HTTP/2 announces the end of one. Over HTTP/1, a task may close
// an idle connection just as a request is sent, so only a request that retries.ts may repeat gets one.

/** A busier `h2c` backend reuses its connections. Below this rate, each call goes to the next task. */
const reuseRequestsPerSecond = 200;
/**
 * HAProxy pools only as many connections as it expects to need, plus these. Expired connections count until they are
 * purged, so without a margin they would fill the pool, and most requests would connect again.
 */
const spareConnections = 1_000;

export interface PoolTimes {
  /** A connection takes requests for at most this long, so a task that left the balancer soon gets none. */
  readonly reuseMs: number;
  /** At this interval, HAProxy closes half of the idle connections that it does not expect to need. */
  readonly purgeMs: number;
}

export const h2cTimes: PoolTimes = { reuseMs: 250, purgeMs: 100 };

/** The options of a server that gets a new connection for each request. */
export const once = "pool-max-conn 0 max-reuse 0";

export const isBusy = (rate = reuseRequestsPerSecond): string => `{ be_sess_rate gt ${rate} }`;

/** Returns the options of a server whose connections never expire. */
export const keepOptions = (purgeMs: number): string =>
  `pool-purge-delay ${purgeMs}ms pool-low-conn ${spareConnections}`;

/**
 * Returns the options of a server with a pool. HAProxy reuses only connections with the same name, and this name changes
 * with the time. Before version 3 the name is the SNI, also without TLS.
 */
export function poolOptions(version: number, { reuseMs, purgeMs }: PoolTimes): string {
  const name = `${version >= 300 ? "pool-conn-name" : "sni"} date(0,ms),div(${reuseMs})`;
  return `weight 0 ${keepOptions(purgeMs)} ${name}`;
}
