// Sockets that were opened for this process before its start (sd_listen_fds). They outlive it, and so do containers
// that mounted them.

/** The first after standard input, output and error. */
const firstFd = 3;
const socketsMax = 64;

/**
 * The descriptors of sockets that listen already. They can be read once, so that child processes do not believe that
 * the sockets are theirs.
 */
export function inheritedSockets(env: NodeJS.ProcessEnv, pid: number): readonly number[] {
  const { LISTEN_PID: owner, LISTEN_FDS: count } = env;
  for (const name of ["LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"]) delete env[name];
  const sockets = Number(count);
  if (Number(owner) !== pid || !Number.isInteger(sockets) || sockets < 1 || sockets > socketsMax) return [];
  return Array.from({ length: sockets }, (_, at) => firstFd + at);
}
