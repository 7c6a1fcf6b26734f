// Limits and helpers for the requests that the CLI makes in parallel.

/** By default, sshd refuses logins when ten others are under way. */
export const hostsAtOnce = 8;

/** Each request may need an SSH session of its own, and by default sshd allows ten on one connection. */
export const requestsAtOnce = 8;

/** Like `Promise.all`, but throws the first error in the list, so that the message does not depend on timing. */
export async function allInOrder<const T extends readonly unknown[]>(promises: T) {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
