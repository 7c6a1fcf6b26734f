// Gives a lower bound for a round trip. The time until a callback runs is only an upper bound, because the response may
// have waited in its socket while this process was busy.

const tickMs = 2;

/** Call it once the packet is sent. Until `isOver`, it reports each time at which no response had arrived yet. */
export function watchSilence(isOver: () => boolean, onSilent: (ms: number) => void): void {
  const startMs = performance.now();
  const timer = setInterval(() => {
    const ms = performance.now() - startMs;
    // The event loop reads the sockets between a timer and an immediate.
    setImmediate(() => (isOver() ? clearInterval(timer) : onSilent(ms)));
  }, tickMs).unref();
}
